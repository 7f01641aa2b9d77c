#!/usr/bin/env bash
# Copies the compiled dependencies from target/debug into other target directories: dependencies.sh DIRECTORY...
# Cargo uses those again whose features and flags are the same there, above all macros and build scripts.
set -euo pipefail
cd "$(dirname "$0")/../../target"

for directory; do
  mkdir -p "$directory"
  # Never our own crates: cargo would take them for those of a released commit, whose files are older.
  find debug/{.fingerprint,build,deps} -mindepth 1 -maxdepth 1 ! -name '*ticketing*' ! -name 'xtask-*' \
    \( -type d -o -name '*.*' \) -print0 | xargs --null cp --archive --reflink=auto --parents --target-directory "$directory"
done
