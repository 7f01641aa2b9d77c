#!/usr/bin/env bash
# Tests compare-api.sh and released-api.sh with a small listing, in a repository of its own.
set -euo pipefail
root=$(realpath "$(dirname "$0")/../..")
work=$(mktemp --directory)
trap 'rm -rf "$work"' EXIT
cd "$work"

compare() { "$root/clients/scripts/compare-api.sh" public-api.txt COMMAND "$@" <entries; }
released() { "$root/tests/compatibility/released-api.sh" "$release"; }
# refuses WORDS COMMAND...
refuses() {
  if "${@:2}" >output 2>&1 || ! grep --quiet --fixed-strings "$1" output; then
    echo "error: line ${BASH_LINENO[0]} of $0: '${*:2}' should fail with '$1'. It printed: $(<output)" >&2
    exit 1
  fi
}
# Sets the listing and the entries to those of the release, and edits the entries: change SED_SCRIPT
change() {
  git show "$release:public-api.txt" >public-api.txt
  sed "$1" public-api.txt >entries
}

printf '%s\n' 'Code: A' 'Code: exactly {A}' 'take(int)' >public-api.txt
git init --quiet
git add public-api.txt
release=$(git write-tree)

change '1a give()'
refuses 'lacks these new entries' compare
{ compare --add && compare && released; } >/dev/null || exit

change 's/{A}/{A, B}/; 1a Code: B'
refuses 'closed set' compare
refuses 'closed set' compare --add
git diff --exit-code
cp entries public-api.txt
echo 'widened: Code: exactly {A}' >>public-api.txt
refuses 'exactly {A}' released

change 's/int/long/'
refuses 'take(int)' compare --add
cp entries public-api.txt
refuses 'take(int)' released
echo 'widened: take(int)' >>public-api.txt
{ compare --add && compare && released; } >/dev/null || exit

# A break on purpose excuses only the entry that is marked.
change '/take/d; s/{A}/{A, B}/'
sed --in-place 's/^take/removed: &/' public-api.txt
refuses 'exactly {A}' compare --add
sed --in-place 's/^Code: exactly/removed: &/' public-api.txt
{ compare --add && compare && released; } >/dev/null || exit

# The next release doesn't need the marked entries.
echo 'widened: give(int)' >>public-api.txt
release=$(git add public-api.txt && git write-tree)
cp entries public-api.txt
released >/dev/null

rm public-api.txt
refuses public-api.txt released
release=missing
refuses 'whole history' released
echo "public API: the guards refuse what they should"
