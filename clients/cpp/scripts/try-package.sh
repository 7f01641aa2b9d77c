#!/usr/bin/env bash
# Builds and installs the tarballs of the C and C++ libraries. Then builds the README's program with CMake's
# find_package: try-package.sh DIR
. "$(dirname "$0")/../../scripts/try-package.sh"
program example.cpp
for package in c cpp; do
  tar -xzf "$packages/ticketing-client-$package-$version.tar.gz"
  cmake -S "ticketing-client-$package-$version" -B "library-$package" -DCMAKE_PREFIX_PATH="$work/installed" \
    -DCMAKE_INSTALL_PREFIX="$work/installed" >/dev/null
  cmake --build "library-$package" --target install >/dev/null
done

cat >CMakeLists.txt <<'CMAKE'
cmake_minimum_required(VERSION 4.4)
project(example CXX)
find_package(ticketing-cpp REQUIRED)
add_executable(example example.cpp)
target_link_libraries(example ticketing::cpp)
CMAKE
cmake -S . -B build -DCMAKE_PREFIX_PATH="$work/installed" >/dev/null
cmake --build build >/dev/null
build/example
