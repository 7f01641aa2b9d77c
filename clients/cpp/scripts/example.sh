#!/usr/bin/env bash
# Builds and runs a source file with the client: scripts/example.sh example.cpp
set -eu
source_file="$(realpath "$1")"
client="$(cd "$(dirname "$0")/.." && pwd)"
# The next example uses the library in this project again, and an unchanged example is not compiled again.
work="$client/build-example"
mkdir -p "$work"
cmake -E copy_if_different "$source_file" "$work/example.cpp"
cat >"$work/CMakeLists.txt" <<C
cmake_minimum_required(VERSION 4.4)
project(example C CXX)
add_subdirectory("$client" ticketing)
add_executable(example example.cpp)
target_link_libraries(example ticketing::cpp sqlite3)
C
cmake -S "$work" -B "$work/build" -DCMAKE_BUILD_TYPE=None >/dev/null
cmake --build "$work/build" >/dev/null
"$work/build/example"
