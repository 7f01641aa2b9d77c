#!/usr/bin/env bash
# Builds and tests the C++ client: warnings denied, under AddressSanitizer and UndefinedBehaviorSanitizer. Lints it,
# checks its public API, and runs the last release's examples. The judge of the clients builds the driver.
set -euo pipefail
"$(dirname "$0")/../install/cpp.sh"
cd "$(dirname "$0")/../.."
. .ci/lib/programs.sh
PATH="$PROGRAMS:$PATH"
cd clients/cpp
sanitizers=address,undefined
# Also for the projects that the tests build.
export CMAKE_GENERATOR=Ninja

clang-format-22 --style=file --dry-run --Werror include/ticketing/*.hpp driver/*.cpp tests/*.cpp
# Optimising the tests would take longer than running them.
cmake -S . -B build-asan -DTICKETING_CPP_TESTS=ON -DTICKETING_SANITIZE="$sanitizers" -DCMAKE_BUILD_TYPE=None \
  -DCMAKE_EXPORT_COMPILE_COMMANDS=ON >/dev/null
ninja -C build-asan --quiet cpp-tests
../scripts/clang-tidy.sh build-asan
ctest --test-dir build-asan --output-on-failure --no-tests=error --parallel 2

scripts/public-api.sh
EXAMPLE_FLAGS="-fsanitize=$sanitizers -I$PWD/include -I$PWD/../c/include $PWD/build-asan/c/libticketing.a -lssl -lcrypto" \
  ../../tests/compatibility/released_examples.py . README.md
