#!/usr/bin/env bash
# Installs GCC, CMake and Maven for a hosted job, because Debian 12's are too old. It needs Java and micromamba.
set -euo pipefail
. "$(dirname "$0")/../lib/install.sh"

conda_forge toolchains gcc=16 gxx=16 cmake=4.4
mkdir -p "$CI_TOOLS/hosted"
# The compilers use Debian's headers and libraries, such as OpenSSL.
for pair in cc:gcc gcc:gcc c++:g++ g++:g++; do
  printf '#!/bin/sh\nexec "%s" --sysroot=/ "$@"\n' "$CI_TOOLS/toolchains/bin/${pair#*:}" >"$CI_TOOLS/hosted/${pair%:*}"
  chmod +x "$CI_TOOLS/hosted/${pair%:*}"
done

debian maven
(cd "$CI_TOOLS" && mvn --quiet dependency:unpack -Dartifact=org.apache.maven:apache-maven:3.10.3:tar.gz:bin -DoutputDirectory=.)
ln -sf "$CI_TOOLS"/toolchains/bin/{cmake,cpack,ctest} "$CI_TOOLS/apache-maven-3.10.3/bin/mvn" "$CI_TOOLS/hosted"
echo "$CI_TOOLS/hosted" >>"$GITHUB_PATH"
