#!/usr/bin/env bash
# Builds the source tarball as a shared library and installs it in Debian's multiarch layout. Then builds the README's
# program with pkg-config and with CMake's find_package: try-package.sh DIR
. "$(dirname "$0")/../../scripts/try-package.sh"
program example.c
tar -xzf "$packages/ticketing-client-c-$version.tar.gz"
libraries="lib/$(cc -print-multiarch)"
cmake -S "ticketing-client-c-$version" -B library -DBUILD_SHARED_LIBS=ON -DCMAKE_INSTALL_PREFIX="$work/installed" \
  -DCMAKE_INSTALL_LIBDIR="$libraries" >/dev/null
cmake --build library --target install >/dev/null
export LD_LIBRARY_PATH="$work/installed/$libraries" PKG_CONFIG_PATH="$work/installed/$libraries/pkgconfig"
# shellcheck disable=SC2046
cc -Wall -Wextra -Werror example.c -o by-pkg-config $(pkg-config --cflags --libs ticketing)
./by-pkg-config

cat >CMakeLists.txt <<'CMAKE'
cmake_minimum_required(VERSION 4.4)
project(example C)
find_package(ticketing REQUIRED)
add_executable(example example.c)
target_link_libraries(example ticketing::ticketing)
CMAKE
cmake -S . -B build -DCMAKE_PREFIX_PATH="$work/installed" >/dev/null
cmake --build build >/dev/null
build/example
