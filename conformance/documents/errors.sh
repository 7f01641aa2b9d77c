#!/usr/bin/env bash
# Tests a program of the page "Errors" in its three cases: errors.sh COMMAND...
# The program sells seat-5 and uses the server on port 5225.
set -euo pipefail

# Time limit for each step.
limit_seconds=60
program=
server=
holder=
trap 'kill -KILL $program $server $holder 2>/dev/null || true' EXIT

start_server() {
  ticketing-server --log error --admin-socket admin "$@" >/dev/null &
  server=$!
}

# Kills the server, so that it cannot notify its clients.
crash_server() {
  kill -KILL "$server"
  wait "$server" 2>/dev/null || true
}

# Holds the lock until the file `enough` exists.
hold() {
  rm -f enough held
  ticketing lock seat-5 --lease 60s -- sh -c 'echo held; until [ -e enough ]; do sleep 0.05; done' >held 2>/dev/null &
  holder=$!
  until_seen grep -q held held
}

start_program() {
  "$@" >said 2>&1 &
  program=$!
}

# Waits until a command succeeds.
until_seen() {
  local end=$((SECONDS + limit_seconds))
  until "$@" >/dev/null 2>&1; do
    [ "$SECONDS" -lt "$end" ] || { echo "timed out: $*; output of the program: $(cat said)"; exit 1; }
    sleep 0.05
  done
}

waits_in_queue() { ticketing-server status --admin-socket admin | grep -q "^in_flight 1"; }

# Retry: another process holds the lock for longer than the first wait.
start_server
hold
start_program "$@"
until_seen grep "^not held" said
touch enough
wait "$program"
grep -q "^sold under fencing token [0-9]" said
wait "$holder"

# Indeterminate: the server is killed while the program waits for the lock, and stays away.
hold
start_program "$@"
until_seen waits_in_queue
crash_server
until_seen grep "^unknown, so nothing was sold" said
start_server
wait "$program"
grep -q "^sold under fencing token [0-9]" said
touch enough
crash_server

# Give up: the server requires a token that the program does not have.
echo "the token of this test" >token
start_server --token-file token
start_program "$@"
if wait "$program" || grep "^sold" said; then
  echo "the program did not give up; its output: $(cat said)"
  exit 1
fi
crash_server
