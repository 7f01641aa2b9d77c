#!/usr/bin/env bash
# Tests checks.sh with stand-ins for the checks.
# shellcheck disable=SC2016 # The plans and their commands are expanded by the shells that run them.
set -euo pipefail
library="$(realpath "$(dirname "$0")/checks.sh")"
work=$(mktemp --directory)
trap 'rm -rf "$work"' EXIT
cd "$work"

# expect STATUS PLAN PATTERN...: runs the plan and its report. Each pattern has to match a line, the last one the last line.
expect() {
  local status=0 pattern
  timeout 60 bash -euo pipefail -c ". '$library'; $2; report" plan >output 2>&1 || status=$?
  for pattern in "${@:3}"; do
    grep --quiet -E -- "$pattern" output || status="$status and no line with $pattern"
  done
  tail -n 1 output | grep --quiet -E -- "$pattern" || status="$status and another last line"
  [ "$status" = "$1" ] || { printf 'FAIL: %s\nended with status %s:\n' "$2" "$status"; cat output; exit 1; }
}

# A failure is repeated at the end, wherever the check has run, and stops no other check.
for way in in_series 'side_by_side 2' 'yielding 10'; do
  expect 1 'define bad "echo error: broken; exit 3"; define good true; define killed "kill -KILL \$\$"; choose; '"$way bad killed good" \
    '^  \| error: broken$' '^ +[0-9]+ +[0-9]+ +[0-9]+  passed  good$' 'plan bad killed$' '^1 passed, 2 failed$'
done
expect 1 'define forgotten true; choose' 'forgotten has not run' '^0 passed, 1 failed$'
expect 1 'CHECK_SECONDS_MAX=0.1; define hangs "sleep 60"; choose; in_series hangs' 'not done after' '^0 passed, 1 failed$'
expect 0 'CHECK_SECONDS_MAX=0.1; define starved "sleep 0.5"; choose; yielding 10 starved' '^1 passed, 0 failed$'
expect 1 'YIELDING_CHECK_SECONDS_MAX=0.1; define hangs "sleep 60"; choose; yielding 10 hangs' 'not done after' '^0 passed, 1 failed$'

# Names choose checks, with those that they need.
expect 0 'define a true; define b true a; define c false; choose b; in_series a b c' '^2 passed, 0 failed$'
expect 2 'define a true; choose b' 'no check `b`; the checks are: a$'

# Neither end of a pipe opens without the other. The third chain waits for a place, and a chain keeps its order.
mkfifo pipe
expect 0 'define writer "echo >pipe && touch ended"; define reader "cat pipe && touch ended"; define third "test -e ended"
  define first "touch one"; define second "test -e one"; choose; side_by_side 2 writer reader third "first second"' '^5 passed, 0 failed$'

# A check in the background can wait for another one, also for one that fails or is not chosen.
expect 1 'define early "sleep 0.5; touch built; false"; define late "test -e built"; define other true; choose early late
  { await other; await early; in_series late; } & in_series early; wait' '^1 passed, 1 failed$'

# A check isn't charged for the processor time of another one that ends while it runs.
expect 0 'define busy "cat pipe; (ulimit -t 2; while :; do :; done); true"; choose; in_series busy &
  define idle "echo >pipe; while kill -0 $!; do sleep 0.1; done"; choose idle; in_series idle' ' [1-9]  passed  busy$' ' 0  passed  idle$' '^2 passed, 0 failed$'

# A check in the background can be interrupted, and leaves no process: the reader of the pipe sees its end.
expect 0 'define signal "! sh -c \"kill -INT \\\$\\\$\""; choose; side_by_side 2 signal' '^1 passed, 0 failed$'
expect 0 'define leaves "exec 3>pipe; sleep 120 &"; define reader "cat pipe"; choose; side_by_side 2 leaves reader' '^2 passed, 0 failed$'
expect 0 'define low nice; choose; yielding 19 low' '^19$' '^1 passed, 0 failed$'
echo "checks.sh works"
