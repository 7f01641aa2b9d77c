#!/bin/bash
# Runs on the emulated machine: flood.sh at-once|after-reply LIMIT COUNT <HELLO
# Starts a TLS server under a memory limit, and floods it with COUNT connections while a client takes locks. Prints the peak memory.
set -euo pipefail

readonly PORT=5600
readonly PATIENCE_SECONDS=120
readonly TCP_PAGE_COUNT_MAX=300000
readonly OPEN_FILE_COUNT_MAX=30000

flood="$(realpath "$(dirname "$0")")/flood.pl"
cd "$(mktemp --directory)"

group=$(mktemp --directory /sys/fs/cgroup/flood-XXXX)
echo "$2" >"$group/memory.max"
# This small machine's default limit for all TCP buffers is below the server's limit, and would protect the server.
echo "$TCP_PAGE_COUNT_MAX $TCP_PAGE_COUNT_MAX $TCP_PAGE_COUNT_MAX" >/proc/sys/net/ipv4/tcp_mem
ulimit -n "$OPEN_FILE_COUNT_MAX"

finish() {
  echo "peak $(($(cat "$group/memory.peak") / 1024 / 1024)) MiB, $(grep -w oom_kill "$group/memory.events")"
  for job in $(jobs -p); do kill -KILL "$job" || true; done
  wait 2>/dev/null
  rmdir "$group"
}
trap finish EXIT

# Waits until the client has taken another lock. The client exits at its first error.
expect_lock() {
  local before
  before=$(wc --lines <locks)
  SECONDS=0
  while [ "$(wc --lines <locks)" = "$before" ]; do
    kill -0 "$client"
    [ "$SECONDS" -lt "$PATIENCE_SECONDS" ]
    sleep 1
  done
}

ticketing-server certificates --hosts 127.0.0.1 --out tls >/dev/null
openssl rand -hex 32 >token
(
  echo "$BASHPID" >"$group/cgroup.procs"
  exec ticketing-server --listen "127.0.0.1:$PORT" --token-file token --admin-socket admin \
    --tls-cert tls/slot-0/cert.pem --tls-key tls/slot-0/key.pem
) &
ticketing-server status --admin-socket admin --wait-ready="$PATIENCE_SECONDS" >/dev/null

touch locks
ticketing ping --count 10000 --url "ticketings://127.0.0.1:$PORT?token_file=token&ca=tls/ca.pem" >locks &
client=$!
expect_lock

perl "$flood" "$PORT" "$3" "$1"
expect_lock
echo "$(wc --lines <locks) locks, the slowest: $(sort --numeric-sort --key 2 locks | tail --lines 1)"
ticketing-server status --admin-socket admin | grep ^handshake_
