#!/usr/bin/env bash
# Compares what a fault does to the callers of `ticketing lock` and of `etcdctl lock`: benches/line.sh [ROUNDS]
#
# 50 processes wait for one key. Then the leader gets a signal, and a further process asks for a free key. Each line of the
# output has the system, the fault, the seconds until that key was granted, the swapped pairs, and the waiters that failed.
# The PATH needs ticketing-server, ticketing, etcd, etcdctl and ip. All servers run in a network namespace of their own.
set -euo pipefail
WAITER_COUNT=50
ROUND_SECONDS_MAX=120

if [ "${1:-}" != --round ]; then
  home=$(mktemp --directory)
  trap 'rm -rf "$home"' EXIT
  for system in ticketing etcd; do
    for fault in restart TERM KILL STOP; do
      for _ in $(seq "${1:-3}"); do
        # The end of the PID namespace ends every process of the round. Only then can its files be removed.
        timeout --signal=KILL $ROUND_SECONDS_MAX unshare --map-root-user --net --pid --mount-proc --kill-child "$0" --round $system $fault "$home"
        rm -r "${home:?}"/*
      done
    done
  done
  exit
fi

system=$2 fault=$3
ip link set lo up
cd "$4"
slots=(0 1 2)
[ "$fault" != restart ] || slots=(0)
addresses=$(printf '127.0.0.1:700%s,' "${slots[@]}")
addresses=${addresses%,}
pids=()

if [ "$system" = ticketing ]; then
  export TICKETING_ADDRESSES=$addresses
  if [ "$fault" != restart ]; then
    set -a
    eval "$(ticketing-server cluster new --slots "$addresses" | sed 's/^# fingerprint=/TICKETING_FINGERPRINT=/')"
    set +a
  else
    ticketing-server init --state-dir state0 >/dev/null
  fi
  start() {
    local slot=()
    [ "$fault" = restart ] || slot=(--slot "$1")
    ticketing-server "${slot[@]}" --listen "127.0.0.1:700$1" --state-dir "state$1" --admin-socket "admin$1" >/dev/null 2>&1 &
    pids[$1]=$!
  }
  leads() { ticketing-server --admin-socket "admin$1" status 2>/dev/null | grep --quiet '^role leader'; }
  lock() { ticketing lock --wait 100s --lease 100s "$1" -- "${@:2}"; }
  in_line() { ticketing-server --admin-socket "admin$leader" locks --json line | wc -l; }
else
  export ETCDCTL_ENDPOINTS=$addresses
  members=$(for slot in "${slots[@]}"; do printf '%s=http://127.0.0.1:800%s,' "$slot" "$slot"; done)
  start() {
    local clients="http://127.0.0.1:700$1" peers="http://127.0.0.1:800$1"
    etcd --name "$1" --data-dir "state$1" --initial-cluster "${members%,}" --listen-client-urls "$clients" \
      --advertise-client-urls "$clients" --listen-peer-urls "$peers" --initial-advertise-peer-urls "$peers" >/dev/null 2>&1 &
    pids[$1]=$!
  }
  # The column that marks the leader differs between versions, but no other one is true here.
  leads() { ETCDCTL_ENDPOINTS="127.0.0.1:700$1" etcdctl endpoint status 2>/dev/null | grep --quiet ', true,'; }
  lock() { etcdctl lock --ttl 100 "$1" -- "${@:2}"; }
  in_line() { etcdctl get --prefix --keys-only line/ | grep --count line/ || true; }
fi

for slot in "${slots[@]}"; do start "$slot"; done
until lock ready true 2>/dev/null; do sleep 0.1; done
leader=0
[ "$fault" = restart ] || until leads $leader; do leader=$(((leader + 1) % 3)); done

mkfifo release
: >order
lock line cat release 2>/dev/null &
waiters=()
for number in $(seq $WAITER_COUNT); do
  # The holder and the earlier waiters are there.
  until [ "$(in_line)" -ge "$number" ]; do sleep 0.01; done
  sleep 0.05
  lock line sh -c "echo $number >>order" 2>/dev/null &
  waiters+=($!)
done
until [ "$(in_line)" -gt $WAITER_COUNT ]; do sleep 0.01; done

begun=$EPOCHREALTIME
if [ "$fault" = restart ]; then
  kill -TERM "${pids[0]}"
  wait "${pids[0]}" || true
  start 0
else
  kill "-$fault" "${pids[leader]}"
fi
until lock free true 2>/dev/null; do sleep 0.01; done
granted=$EPOCHREALTIME

# The holder holds until all have had time to come back. etcdctl would wait for a frozen node for ever.
sleep 5
[ "$fault" != STOP ] || kill -CONT "${pids[leader]}"
: >release
wait "${waiters[@]}" || true
awk -v name="$system $fault" -v begun="$begun" -v granted="$granted" -v count=$WAITER_COUNT '
  { for (earlier in seen) swapped += earlier + 0 > $1; seen[$1] }
  END { printf "%s %.2f s, %d swapped, %d failed\n", name, granted - begun, swapped, count - NR }' order
