#!/usr/bin/env bash
# Checks that the API listings below the current folder have every entry that they had in a release: released-api.sh COMMIT
set -euo pipefail
export LC_ALL=C
release=${1:?usage: released-api.sh COMMIT}

if ! listings=$(git ls-tree -r --name-only "$release" | grep 'public-api\.txt$'); then
  echo "error: found no listings in commit $release; use a clone with the whole history (git fetch --unshallow)" >&2
  exit 1
fi
# A closed set cannot become wider.
entries() { sed '/: exactly {/!s/^widened: //' "$1" | sort --unique; }

# Older releases have the listings of tests/compatibility in this folder.
former_folder=conformance/compatibility

status=0
for listing in $listings; do
  current=${listing/#$former_folder/tests/compatibility}
  listed=$(entries "$current")
  gone=$(git show "$release:$listing" | entries - | comm -23 - <(printf '%s\n' "$listed"))
  if [ -n "$gone" ]; then
    printf '%s\n' "error: $current lacks these entries of release $release:" "$gone" "Released programs need them. Restore them." >&2
    status=1
  fi
done
[ $status != 0 ] || echo "public API: $(wc -l <<<"$listings") listings have all entries of $release"
exit $status
