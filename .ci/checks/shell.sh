#!/usr/bin/env bash
# Lints the workflows and the shell files that were added after release 672a9c0, and tests what runs the checks.
set -euo pipefail
cd "$(dirname "$0")/../.."
.ci/install/shell.sh

release=672a9c0
if ! git cat-file -e "$release" 2>/dev/null; then
  echo "error: commit $release is missing, so new files cannot be told from old ones; run \`git fetch --unshallow\`" >&2
  exit 1
fi
added=$(git diff --name-only --find-renames --diff-filter=A "$release" && git ls-files --others --exclude-standard)
files=(.ci/run)
while read -r file; do
  if [[ $file == *.sh ]] || grep --quiet --binary-files=without-match -E '^#!.*\b(ba)?sh\b' <(head -n 1 "$file"); then
    files+=("$file")
  fi
done <<<"$added"
shellcheck --external-sources --source-path=SCRIPTDIR "${files[@]}"
echo "shellcheck: ${#files[@]} files"

"${CI_TOOLS:-target/ci-tools}/actionlint/bin/actionlint" .github/workflows/*.yml
.ci/lib/checks-test.sh
.ci/lib/run-test.sh
