#!/usr/bin/env bash
# Follows every link and anchor of all Markdown files, and of the handbook as mdBook builds it in target/book.
# Also tests the sidebar, the search and the links of the deployment form.
set -euo pipefail
cd "$(dirname "$0")/../.."

.ci/install/book.sh
tools="${CI_TOOLS:-$PWD/target/ci-tools}"
PATH="$tools/book/bin:$tools/book-node/bin:$PATH"
work=$(mktemp --directory)
trap 'rm -r "$work"' EXIT

# Git still lists a file that was renamed or deleted, until that change is staged.
git ls-files --cached --others --exclude-standard '*.md' |
  grep --invert-match --line-regexp --fixed-strings --file <(git ls-files --deleted) |
  lychee --offline --include-fragments --no-progress --files-from -

# mdBook runs xtask. Build that first, so that messages of rustup or the compiler aren't taken for warnings of mdBook.
cargo build --quiet --package xtask

# mdBook only warns of faults such as a tag that is not closed.
MDBOOK_LOG=warn mdbook build docs 2>&1 | tee "$work/log"
[ ! -s "$work/log" ] || { echo "mdBook has warned; mend the pages that it names" >&2; exit 1; }

for page in docs/src/*.md; do
  name=$(basename "$page" .md)
  [ "$name" = SUMMARY ] || [ -f "target/book/$name.html" ] ||
    { echo "$page is not in the book; add it to docs/src/SUMMARY.md" >&2; exit 1; }
done

node --test docs/book.test.cjs

# The links of the page for missing addresses begin at the root of a web server.
rm target/book/404.html
lychee --offline --include-fragments --no-progress target/book/*.html
