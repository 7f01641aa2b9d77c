#!/usr/bin/env bash
# Builds other projects with the C and the C++ library, as installed packages and as parts: consumer.sh CLIENT_FOLDER
set -eu
clients="$(realpath "$1/..")"
work="$(mktemp -d)"
trap 'rm -rf "$work"' EXIT
export CMAKE_BUILD_TYPE=Debug
cmake -S "$clients/cpp" -B "$work/library" >/dev/null
cmake --build "$work/library" >/dev/null
cmake --install "$work/library" --prefix "$work/installed" >/dev/null

# The program uses both libraries.
cat >"$work/main.cpp" <<'C'
#include <iostream>
#include <ticketing/ticketing.hpp>

extern "C" const char *name_of_success();

int main() {
    try {
        ticketing::Options("no where");
    } catch (const ticketing::Error &error) {
        std::cout << error.name() << ' ' << name_of_success() << '\n';
    }
}
C
cat >"$work/part.c" <<'C'
#include <ticketing/ticketing.h>

const char *name_of_success(void);

const char *name_of_success(void) { return ticketing_status_name(TICKETING_OK); }
C

# Builds and runs the program in a project that gets the libraries with these commands.
try() {
  rm -rf "$work/project"
  mkdir "$work/project"
  { echo 'cmake_minimum_required(VERSION 4.4)'; echo 'project(consumer C CXX)'; printf '%s\n' "$@"
    echo 'add_executable(consumer ../main.cpp ../part.c)'
    echo 'target_link_libraries(consumer ticketing::ticketing ticketing::cpp)'; } >"$work/project/CMakeLists.txt"
  cmake -S "$work/project" -B "$work/project/build" -DCMAKE_PREFIX_PATH="$work/installed" >/dev/null
  cmake --build "$work/project/build" --target consumer >/dev/null
  [ "$("$work/project/build/consumer")" = "InvalidInput Ok" ]
}
try 'find_package(ticketing-cpp 0.1 REQUIRED)'
try 'find_package(ticketing 0.1 REQUIRED)' 'find_package(ticketing-cpp 0.1 REQUIRED)'
try "add_subdirectory(\"$clients/c\" c)" "add_subdirectory(\"$clients/cpp\" cpp)"
try "add_subdirectory(\"$clients/cpp\" cpp)" "add_subdirectory(\"$clients/c\" c)"

# An enclosing project decides on shared libraries and on the build type, even after it has added the clients.
mkdir "$work/parent"
cat >"$work/parent/CMakeLists.txt" <<CMAKE
cmake_minimum_required(VERSION 4.4)
project(parent C CXX)
add_subdirectory("$clients/cpp" cpp)
option(BUILD_SHARED_LIBS "" ON)
if(NOT BUILD_SHARED_LIBS)
  message(SEND_ERROR "the clients have turned off BUILD_SHARED_LIBS")
endif()
get_directory_property(type DIRECTORY "$clients/c" DEFINITION CMAKE_BUILD_TYPE)
if(type)
  message(SEND_ERROR "the clients have their own build type, so the project would install an incomplete package")
endif()
CMAKE
cmake -S "$work/parent" -B "$work/parent/build" -DCMAKE_BUILD_TYPE= >/dev/null

# The library is optimised in a project without a build type, unless that project chooses a level.
cat >"$work/parent/CMakeLists.txt" <<CMAKE
cmake_minimum_required(VERSION 4.4)
project(parent C CXX)
add_compile_options(\${OPTIONS})
add_definitions(\${DEFINITIONS})
add_subdirectory("$clients/cpp" cpp)
CMAKE
# expect_optimisation OPTION SETTING...: with these settings of the enclosing project, OPTION is the C library's last -O.
expect_optimisation() {
  cmake "$work/parent/build" -DCMAKE_EXPORT_COMPILE_COMMANDS=ON -DCMAKE_BUILD_TYPE= -DCMAKE_C_FLAGS= -DOPTIONS= -DDEFINITIONS= "${@:2}" >/dev/null
  found="$(sed -n '/"command".*broker\.c/s/.* \(-O[^ ]*\) .*/\1/p' "$work/parent/build/compile_commands.json")"
  [ "$found" = "$1" ] || { echo "with the settings '${*:2}', the library gets '$found' instead of '$1'" >&2; exit 1; }
}
expect_optimisation -O2
expect_optimisation -O2 -DCMAKE_C_FLAGS=-Wl,-O1
expect_optimisation -O0 '-DCMAKE_C_FLAGS=-g -O0'
expect_optimisation -Os -DOPTIONS=-Os
expect_optimisation -Os "-DOPTIONS=\$<\$<COMPILE_LANGUAGE:C>:-Os>"
expect_optimisation -O0 -DDEFINITIONS=-O0
expect_optimisation '' -DCMAKE_BUILD_TYPE=Debug
expect_optimisation -O3 -DCMAKE_BUILD_TYPE=Release

# Each public header compiles on its own without a -std flag, as in a build that doesn't use CMake.
strict=(-fsyntax-only -Wall -Wextra -Wpedantic -Werror -I "$work/installed/include")
for header in "$work"/installed/include/ticketing/*; do
  "${CXX:-c++}" "${strict[@]}" -x c++ "$header"
  [[ $header == *.hpp ]] || "${CC:-cc}" "${strict[@]}" -x c "$header"
done

# The compiler warns if a returned ticket is not kept.
cat >"$work/dropped.cpp" <<'C'
#include <ticketing/ticketing.hpp>

void work(ticketing::Broker& broker) { broker.acquire("order-1234", {}); }
C
"${CXX:-c++}" -fsyntax-only -I "$work/installed/include" "$work/dropped.cpp" 2>&1 | grep -q nodiscard

# An older C library lacks functions that the header calls. Both the source archive and the installed package refuse it.
cat >"$(find "$work/installed" -name ticketing-config-version.cmake)" <<'CMAKE'
set(PACKAGE_VERSION 0.1.2)
if(NOT PACKAGE_FIND_VERSION VERSION_GREATER PACKAGE_VERSION)
  set(PACKAGE_VERSION_COMPATIBLE TRUE)
endif()
CMAKE
mkdir "$work/archive"
cp -R "$clients"/cpp/{CMakeLists.txt,cmake,include} "$work/archive"
for command in 'add_subdirectory(../archive archive)' 'find_package(ticketing-cpp REQUIRED)'; do
  printf '%s\n' 'cmake_minimum_required(VERSION 4.4)' 'project(consumer C CXX)' "$command" >"$work/project/CMakeLists.txt"
  cmake "$work/project/build" -DCMAKE_FIND_ROOT_PATH="$work/installed" -DCMAKE_FIND_ROOT_PATH_MODE_PACKAGE=ONLY 2>&1 |
    grep 'version: 0\.1\.2' >/dev/null || { echo "$command accepts the C library 0.1.2" >&2; exit 1; }
done
