#!/usr/bin/env bash
# Builds and tests the C client with warnings denied: all tests with AddressSanitizer and UndefinedBehaviorSanitizer.
# Lints it, checks its public API, and runs the last release's examples with the shared library. The judge of the clients builds the driver.
# With `--thorough`, the tests of brokers run with ThreadSanitizer too, and one with valgrind.
set -euo pipefail
"$(dirname "$0")/../install/c.sh"
cd "$(dirname "$0")/../.."
. .ci/lib/programs.sh
PATH="$PROGRAMS:$PATH"
cd clients/c

# build FOLDER SANITIZERS TYPE TARGET...
build() {
  cmake -S . -B "$1" -G Ninja -DTICKETING_TESTS=ON -DTICKETING_SANITIZE="$2" -DBUILD_SHARED_LIBS=OFF \
    -DCMAKE_BUILD_TYPE="$3" -DCMAKE_C_FLAGS_SANITIZED=-O1 -DCMAKE_EXPORT_COMPILE_COMMANDS=ON >/dev/null
  ninja -C "$1" --quiet "${@:4}"
}
# The tests mostly wait.
ctest=(ctest --output-on-failure --no-tests=error --parallel 3)

clang-format-22 --style=file --dry-run --Werror src/*.[ch] include/ticketing/*.h driver/*.c tests/*.[ch] benches/*.c
build build-asan address,undefined Sanitized tests/all
../scripts/clang-tidy.sh build-asan
"${ctest[@]}" --test-dir build-asan
if [ "${1:-}" = --thorough ]; then
  build build-tsan thread Sanitized tests/all
  "${ctest[@]}" --test-dir build-tsan -E 'android|consumer|unit|urls|vectors'
  build build-plain "" Release test-broker bench-callbacks
  # The thread of the test server never ends, so valgrind reports its stack as "possibly lost".
  valgrind --quiet --error-exitcode=1 --leak-check=full --show-leak-kinds=definite,indirect --errors-for-leak-kinds=definite,indirect build-plain/tests/test-broker
fi

scripts/public-api.sh
installed="$PWD/build-shared/installed"
cmake --install build-shared --prefix "$installed" >/dev/null
libraries="$(dirname "$(find "$installed" -name libticketing.so)")"
export PKG_CONFIG_PATH="$libraries/pkgconfig" LD_LIBRARY_PATH="$libraries"
../../tests/compatibility/released_examples.py . README.md
tests/fake_time.sh
