#!/usr/bin/env bash
# Tests the program of the page "A single active worker": worker.sh SOURCE COMMAND...
# The program holds the key `mailer` at the server on port 5225.
set -euo pipefail

source=$1
shift

# Time limit for each step.
limit_seconds=30
started=()
trap 'kill -KILL "${started[@]}" 2>/dev/null || true' EXIT

# Waits until a command succeeds.
until_seen() {
  local end=$((SECONDS + limit_seconds))
  until "$@" >/dev/null 2>&1; do
    [ "$SECONDS" -lt "$end" ] || { echo "timed out: $*"; tail first second; exit 1; }
    sleep 0.05
  done
}

one_waits() { ticketing-server status --admin-socket admin | grep "^waiters 1$"; }
none_waits() { ticketing-server status --admin-socket admin | grep "^waiters 0$"; }
works_again() { tail -n 1 first | grep "^working"; }
is_long_hold() { ticketing-server locks --json --admin-socket admin | grep '"long_hold":true'; }
token_in() { sed -n '1s/^working with fencing token //p' "$1"; }

ticketing-server --log error --admin-socket admin --on-missing-state grant --long-holds true >/dev/null &
started+=($!)

# One works, and the other waits.
"$@" >first 2>&1 &
started+=($!)
until_seen grep "^working" first
until_seen is_long_hold
"$@" >second 2>&1 &
started+=($!)
until_seen one_waits
[ ! -s second ] || { echo "the second worker does not wait: $(cat second)"; exit 1; }

# The first loses its hold, stops working, and queues behind the second.
ticketing-server release --admin-socket admin mailer --token "$(token_in first)" >/dev/null
until_seen grep "^working" second
[ "$(token_in second)" -gt "$(token_in first)" ]
until_seen one_waits
[ "$(tail -n 1 first)" = "no longer active" ] || { echo "the first worker has not stopped: $(cat first)"; exit 1; }

# A deploy stops the second. It releases the key, so the first takes over although no lease has expired.
kill -TERM "${started[2]}"
wait "${started[2]}" || { echo "the worker has not ended cleanly: $(cat second)"; exit 1; }
locks=$(ticketing-server locks --admin-socket admin)
[[ $locks != *"$(token_in second)"* ]] || { echo "the worker has not released its key: $locks"; exit 1; }
until_seen works_again

# A standby ends at once too, and leaves the queue.
"$@" >third 2>&1 &
started+=($!)
until_seen one_waits
kill -TERM "${started[3]}"
until_seen none_waits
wait "${started[3]}"

# The work times out on a second lock, here the one that the first worker holds. The program must not begin the work again.
sed -i -E 's/"mailer"/"other"/; s/^( *)print.*working.*/&\n\1broker.acquire("mailer", wait=0, lease=5)/' "$source"
if timeout "$limit_seconds" "$@" >fourth 2>&1 || [ "$(grep -c "^working" fourth)" != 1 ] || ! grep -q "TimeoutError" fourth; then
  echo "the worker has not failed after one step: $(cat fourth)"
  exit 1
fi
