#!/usr/bin/env bash
# Refuses new public items in the server's `limits`, given its API on standard input: frozen-limits.sh LISTING
# They are tuning constants, and a released one can never be renamed or removed.
set -euo pipefail
export LC_ALL=C
listing=${1:?usage: frozen-limits.sh LISTING}

new=$(sed -n '/^ticketing_server::limits::/p' | sort --unique | comm -23 - <(sort "$listing"))
if [ -n "$new" ]; then
  printf '%s\n' "error: the server's limits take no new public items:" "$new" "Make them pub(crate)." >&2
  exit 1
fi
