#!/usr/bin/env bash
# Tests the script of the page "Migrations at deploy": migration.sh COMMAND...
# The command runs ./migrate under the key `shop/migrate`, at the server on port 5225.
set -euo pipefail

# Time limit for each step.
limit_seconds=60
server=
instances=()
trap 'kill -KILL $server "${instances[@]}" 2>/dev/null || true' EXIT

fail() { echo "$1"; tail journal; exit 1; }

# Waits until a command succeeds.
until_seen() {
  local end=$((SECONDS + limit_seconds))
  until "$@" >/dev/null 2>&1; do
    [ "$SECONDS" -lt "$end" ] || fail "timed out: $*"
    sleep 0.05
  done
}

status_has() { ticketing-server status --admin-socket admin | grep "^$1$"; }

# The first instance fails when the file `go` exists. The others migrate, unless that has been done.
cat >migrate <<'END'
#!/bin/sh
if [ "$INSTANCE" = 0 ]; then
  echo "0 begins"
  until [ -e go ]; do sleep 0.05; done
  echo "0 fails"
  exit 3
elif [ -e migrated ]; then
  echo "$INSTANCE has nothing to do"
else
  touch migrated
  echo "$INSTANCE migrates"
fi >>journal
END
chmod +x migrate

ticketing-server --log error --admin-socket admin --on-missing-state grant --long-holds true >/dev/null &
server=$!
until_seen status_has "ready true"

for number in 0 1 2 3; do
  INSTANCE=$number "$@" &
  instances+=($!)
  until_seen grep "0 begins" journal
  until_seen status_has "waiters $number"
done

# An instance that is stopped while it waits must not start its application.
kill -TERM "${instances[1]}"
if wait "${instances[1]}"; then fail "a stopped instance has reported success"; fi
until_seen status_has "waiters 2"

touch go
code=0
wait "${instances[0]}" || code=$?
[ "$code" = 3 ] || fail "the failed migration has ended with $code"
wait "${instances[2]}"
wait "${instances[3]}"
printf '%s\n' "0 begins" "0 fails" "2 migrates" "3 has nothing to do" | diff - journal
