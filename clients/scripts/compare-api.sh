#!/usr/bin/env bash
# Compares a public API, one entry a line on standard input, with its listing: compare-api.sh LISTING COMMAND [--add]
# COMMAND is the script that prints the entries. --add writes new entries into the listing, and never removes one.
# A closed set has an entry `NAME: exactly {MEMBERS}`, so a new member changes an entry.
# A line that begins with `removed: ` is a released entry that was given up on purpose, and `widened: ` marks one whose type has become wider.
set -euo pipefail
export LC_ALL=C
if [ $# -lt 2 ] || [ $# -gt 3 ] || [ "${3:---add}" != --add ]; then
  echo "usage: ${2:-compare-api.sh LISTING COMMAND} [--add]" >&2
  exit 2
fi
listing=$1 command=$2

entries=$(sort --unique)
listed=$(sed -E '/^(removed|widened): /d' "$listing" | sort --unique)
gone=$(comm -23 <(printf %s "$listed") <(printf %s "$entries"))
new=$(comm -13 <(printf %s "$listed") <(printf %s "$entries"))

if [ -n "$gone" ]; then
  printf '%s\n' "error: these entries of $listing were removed or changed:" "$gone" \
    "Programs may need them. Restore them, or see \"Break something on purpose\" in tests/compatibility/README.md." >&2
  [[ $gone != *': exactly {'* ]] || echo "A closed set gains no member: released programs that handle all members would break." >&2
  [ -z "$new" ] || printf '%s\n' "These entries are new:" "$new" >&2
  exit 1
elif [ $# = 3 ]; then
  sort --unique --output="$listing" "$listing" - <<<"$entries"
elif [ -n "$new" ]; then
  printf '%s\n' "error: $listing lacks these new entries:" "$new" "Add them with: $command --add" >&2
  exit 1
fi
echo "public API: $(wc -l <"$listing") entries, as in $listing"
