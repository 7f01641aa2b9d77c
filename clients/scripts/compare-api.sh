#!/usr/bin/env bash
# Compares a public API, one entry a line on standard input, with its listing: compare-api.sh LISTING COMMAND [--add]
# COMMAND is the script that prints the entries. --add writes new entries into the listing, and never removes one.
set -euo pipefail
export LC_ALL=C
if [ $# -lt 2 ] || [ $# -gt 3 ] || [ "${3:---add}" != --add ]; then
  echo "usage: ${2:-compare-api.sh LISTING COMMAND} [--add]" >&2
  exit 2
fi
listing=$1 command=$2

entries=$(sort --unique)
listed=$(sort --unique "$listing")
gone=$(comm -23 <(printf %s "$listed") <(printf %s "$entries"))
new=$(comm -13 <(printf %s "$listed") <(printf %s "$entries"))

if [ -n "$gone" ]; then
  printf '%s\n' "error: these entries of $listing were removed or changed:" "$gone" \
    "Released programs need them. Restore them, deprecated if they are obsolete." >&2
  [ -z "$new" ] || printf '%s\n' "These entries are new:" "$new" >&2
  exit 1
elif [ $# = 3 ]; then
  printf '%s\n' "$entries" >"$listing"
elif [ -n "$new" ]; then
  printf '%s\n' "error: $listing lacks these new entries:" "$new" "Add them with: $command --add" >&2
  exit 1
fi
echo "public API: $(wc -l <"$listing") entries, as in $listing"
