#!/usr/bin/env bash
# Checks that the API listings below the current folder have every entry that they had in a release: released-api.sh COMMIT
# An entry may be marked as `removed: ` or `widened: `.
set -euo pipefail
export LC_ALL=C
release=${1:?usage: released-api.sh COMMIT}

if ! listings=$(git ls-tree -r --name-only "$release" | grep 'public-api\.txt$'); then
  echo "error: found no listings in commit $release; use a clone with the whole history (git fetch --unshallow)" >&2
  exit 1
fi

status=0
for listing in $listings; do
  released=$(git show "$release:$listing" | sed -E '/^(removed|widened): /d' | sort --unique)
  # A closed set cannot become wider.
  listed=$(sed 's/^removed: //; /: exactly {/!s/^widened: //' "$listing" | sort --unique)

  gone=$(comm -23 <(printf %s "$released") <(printf %s "$listed"))
  if [ -n "$gone" ]; then
    printf '%s\n' "error: $listing lacks these entries of release $release:" "$gone" \
      "Released programs need them. Restore them, or see \"Break something on purpose\" in tests/compatibility/README.md." >&2
    status=1
  fi
done
[ $status != 0 ] || echo "public API: $(wc -l <<<"$listings") listings have all entries of $release"
exit $status
