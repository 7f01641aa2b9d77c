#!/usr/bin/env bash
# Measures a durable cluster whose syncs each take some milliseconds longer: benches/slow-disk.sh MILLISECONDS...
#
# A preloaded library delays the syncs, so the server is linked with glibc. It needs cc.
set -euo pipefail
cd "$(dirname "$0")/.."
[[ $* =~ ^[0-9]+( [0-9]+)*$ ]] || { echo "usage: $0 MILLISECONDS..., such as 2 10" >&2; exit 2; }

home=$(mktemp --directory)
trap 'rm -rf "$home"' EXIT
cc -shared -fPIC -O1 tests/power-cut/power_cut.c -o "$home/disk.so"
cargo build --quiet --release --package ticketing-server --package ticketing-benches
programs=$(realpath "${CARGO_TARGET_DIR:-target}/release")

cat >"$home/ticketing-server" <<END
#!/bin/sh
if [ -n "\${TICKETING_STATE_DIR:-}" ]; then
  mkdir -p "\$TICKETING_STATE_DIR"
  POWER_CUT_DIRECTORY=\$(realpath "\$TICKETING_STATE_DIR")
  export POWER_CUT_DIRECTORY POWER_CUT_DISK="\$TICKETING_STATE_DIR.disk" POWER_CUT_FAULT='$home/fault' LD_PRELOAD='$home/disk.so'
fi
exec '$programs/ticketing-server' "\$@"
END
chmod +x "$home/ticketing-server"

for milliseconds; do
  echo "## Syncs take $milliseconds ms longer"
  echo "slow $milliseconds" >"$home/fault"
  "$programs/ticketing-benches" --server "$home/ticketing-server" --profile release --systems ticketing --cells durable-64x1,durable-64x16 --runs 5
done
