#!/usr/bin/env bash
# Builds and runs a source file with the client: scripts/example.sh example.c [LINKER_OPTION...]
set -eu
source_file="$(realpath "$1")"
client="$(cd "$(dirname "$0")/.." && pwd)"
work="$(mktemp -d)"
trap 'rm -rf "$work"' EXIT
# The next example uses this build again.
build="$client/build-example"
cmake -S "$client" -B "$build" -DCMAKE_BUILD_TYPE=None >/dev/null
cmake --build "$build" >/dev/null
cmake --install "$build" --prefix "$work/installed" >/dev/null
export PKG_CONFIG_PATH
PKG_CONFIG_PATH="$(dirname "$(find "$work/installed" -name ticketing.pc)")"
# shellcheck disable=SC2046
cc -std=c23 -Wall -Wextra -Werror "$source_file" -o "$work/example" $(pkg-config --cflags --libs --static ticketing) "${@:2}"
"$work/example"
