#!/usr/bin/env bash
# Runs clang-tidy on the C and C++ files below the current folder that release 672a9c0 did not have: clang-tidy.sh BUILD
# The folder BUILD has their compile_commands.json. A new header is checked as a file of its own.
set -euo pipefail
build="${1:?usage: clang-tidy.sh BUILD}"
scripts="$(dirname "$0")"

"$scripts/new-files.sh" '*.c' '*.h' '*.cpp' '*.hpp' | xargs --no-run-if-empty --delimiter='\n' --verbose \
  clang-tidy-22 --quiet -p "$build" --config-file="$scripts/../.clang-tidy" --extra-arg=-Wno-error
