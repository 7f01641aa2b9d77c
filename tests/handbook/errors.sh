#!/usr/bin/env bash
# Tests a program of the page "Errors" in each of its cases: errors.sh SOURCE COMMAND...
# The program sells seat-5 and uses the server on port 5225.
set -euo pipefail

source=$1
shift

# Time limit for each step.
limit_seconds=60
program=
server=
holder=
trap 'kill -KILL $program $server $holder 2>/dev/null || true' EXIT

# Each server begins with all keys free, even after a crash.
start_server() {
  ticketing-server --log error --admin-socket admin --on-missing-state grant "$@" >/dev/null &
  server=$!
}

# Kills the server, so that it cannot notify its clients.
crash_server() {
  kill -KILL "$server"
  wait "$server" 2>/dev/null || true
}

# hold KEY: holds the lock until the file `enough` exists.
hold() {
  rm -f enough held
  ticketing lock "$1" --lease 60s -- sh -c 'echo held; until [ -e enough ]; do sleep 0.05; done' >held 2>/dev/null &
  holder=$!
  until_seen grep -q held held
}

start_program() {
  # The background job may open the file late, and the caller would then read the previous program's output.
  : >said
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

# add_work FILE LINE: adds a line to the work, after the sale and with the same indentation.
add_work() { sed -i -E "s/^(\s*).*sold under fencing token.*/&\n\1$2/" "$1"; }

# fails_after_one_sale MESSAGE COMMAND...: runs the program, which must sell once and then fail with this message.
fails_after_one_sale() {
  if timeout "$limit_seconds" "${@:2}" >said 2>&1 || [ "$(grep -c "^sold" said)" != 1 ] || ! grep -q "$1" said; then
    echo "the program did not fail with '$1' after one sale; its output: $(cat said)"
    exit 1
  fi
}

# The shell script's work.
cat >record-sale <<'END'
#!/bin/sh
echo "sold under fencing token $TICKETING_FENCING_TOKEN"
END
chmod +x record-sale

# Retry: another process holds the lock for longer than the first wait.
start_server
hold seat-5
start_program "$@"
until_seen grep "^not held" said
touch enough
wait "$program"
grep -q "^sold under fencing token [0-9]" said
wait "$holder"

# Indeterminate: the server is killed while the program waits for the lock, and stays away.
hold seat-5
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
echo the-token-of-this-test >token
start_server --token-file token
start_program "$@"
if wait "$program" || grep "^sold" said; then
  echo "the program did not give up; its output: $(cat said)"
  exit 1
fi
crash_server

# A second lock: the work times out on a busy key after the sale. That error is retryable, but the sale must not be repeated.
start_server
hold receipts
case $source in
  *.py) add_work "$source" 'broker.acquire("receipts", wait=0, lease=5)' ;;
  *.sh) add_work record-sale 'ticketing lock receipts --wait 0s -- true' ;;
esac
fails_after_one_sale "timed out waiting" "$@"
touch enough
wait "$holder"

# TERM: the script's wrapper must allow a clean-up that outlasts the grace of 1 s, and the loop must then end.
if [[ $source == *.sh ]]; then
  cat >record-sale <<'END'
#!/bin/sh
trap 'sleep 2; echo "cleaned up"; exit 75' TERM
echo "sold"
while :; do sleep 0.05; done
END
  start_program "$@"
  until_seen grep "^sold" said
  kill -TERM "$(grep -ls "^PPid:\s*$program$" /proc/[0-9]*/status | cut -d / -f 3)"
  if wait "$program" || [ "$(grep -c "^sold" said)" != 1 ] || ! grep -q "^cleaned up" said; then
    echo "the program did not clean up and stop after TERM; its output: $(cat said)"
    exit 1
  fi
fi
crash_server
