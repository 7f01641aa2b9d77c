#!/usr/bin/env bash
# Runs the table of certificates with the newest Python, Node.js, Ruby, OpenJDK, .NET and OpenSSL of conda-forge, whose rules for TLS
# change between versions. They are not pinned, so that a new one shows here first. Arguments go to the conformance tests.
set -euo pipefail
cd "$(dirname "$0")/../.."
. .ci/lib/install.sh

table() {
  cargo xtask conformance --skip-language rust --skip-language go --require-all --scenario tls/table "$@"
}

# Each has a folder of its own, so that none holds another back.
newest="$CI_TOOLS/newest"
rm -rf "$newest"
for package in python nodejs ruby openjdk dotnet-runtime openssl; do
  conda_forge "newest/$package" "$package"
done

# The usual toolchains build the drivers.
table "$@"

# The drivers for C and C++ are linked with OpenSSL, so they must be built again, and later checks must not reuse them.
trap 'rm -rf clients/{c,cpp}/build-driver' EXIT
rm -rf clients/{c,cpp}/build-driver
"$newest/openssl/bin/openssl" version
OPENSSL_ROOT_DIR="$newest/openssl" cargo xtask conformance --language c --language cpp --require-all --scenario tls/table "$@"
for driver in clients/c/build-driver/conformance-driver clients/cpp/build-driver/cpp-driver; do
  ldd "$driver" | grep --fixed-strings "$newest/openssl/lib/libssl" || { echo "error: $driver uses a different OpenSSL" >&2; exit 1; }
done

export PATH="$newest/python/bin:$newest/nodejs/bin:$newest/ruby/bin:$newest/openjdk/bin:$newest/dotnet-runtime/lib/dotnet:$PATH"
for program in python3 node ruby java; do "$program" --version; done
dotnet --list-runtimes
table --no-build "$@"
table names --no-build "$@"
