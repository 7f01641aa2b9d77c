#!/usr/bin/env bash
# Prints the files below the current folder that the linters check: new-files.sh PATTERN...
#
# These are the files that match one of git's patterns, such as '*.java', and that release 672a9c0 did not have.
set -euo pipefail
: "${1:?usage: new-files.sh PATTERN...}"
release=672a9c0

if ! old="$(git ls-tree -r --name-only "$release")"; then
  echo "new-files.sh: commit $release is missing; use a clone with the whole history (git fetch --unshallow)" >&2
  exit 1
fi
git ls-files --cached --others --exclude-standard -- "$@" | while read -r file; do
  if [ -e "$file" ] && ! grep --quiet --line-regexp --fixed-strings -- "$file" <<<"$old"; then
    echo "$file"
  fi
done
