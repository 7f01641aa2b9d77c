#!/usr/bin/env bash
# Runs fake_time.c with shifted and frozen clocks, as the README advises. pkg-config finds the library, which has no
# sanitizers, because those cannot be loaded beside libfaketime. ticketing-server is on the PATH.
set -euo pipefail
work=$(mktemp --directory)
trap 'rm -rf "$work"' EXIT
read -ra flags <<<"$(pkg-config --cflags --libs ticketing cmocka)"
cc -Wall -Wextra -Werror "$(dirname "$0")/fake_time.c" "${flags[@]}" -o "$work/test"

runs=()
run() {
  timeout 100 ticketing-server dev --long-holds -- faketime -m "$@" "$work/test" &
  runs+=($!)
}
run -f +3d
run -f '@2020-01-01 00:00:00'
run --exclude-monotonic -f -3d
run --exclude-monotonic -f '2020-01-01 00:00:00'
run --exclude-monotonic -f '2040-01-01 00:00:00'
status=0
for process in "${runs[@]}"; do
  wait "$process" || status=1
done
exit $status
