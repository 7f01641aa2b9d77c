#!/usr/bin/env bash
# Builds the conformance driver in build-driver, with AddressSanitizer and UndefinedBehaviorSanitizer.
# If PLAIN_DRIVERS is set, as it is for benchmarks, it builds an optimised driver without them in build-driver-plain.
set -euo pipefail
command -v cmake >/dev/null || exit 77
cd "$(dirname "$0")/.."

folder=build-driver
options=(-DTICKETING_SANITIZE="address,undefined" -DCMAKE_BUILD_TYPE=Sanitized -DCMAKE_C_FLAGS_SANITIZED="-O1 -g1")
if [ -n "${PLAIN_DRIVERS:-}" ]; then
  folder=build-driver-plain
  options=(-DCMAKE_BUILD_TYPE=Release)
fi

# Both modes of the driver share the folder, and two runs may build them at the same time.
mkdir -p "$folder"
exec 9>"$folder/lock"
flock 9

cmake -S . -B "$folder" -G Ninja -DTICKETING_TESTS=ON "${options[@]}" >/dev/null
ninja -C "$folder" --quiet conformance-driver
