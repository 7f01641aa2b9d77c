#!/usr/bin/env bash
# Compiles a source file and runs it with the library that build-driver.sh has built: example.sh FILE
set -eu
BUILT_PROGRAM=driver/bin/Release/net10.0/Driver exec "$(dirname "$0")/run-program.sh" "${1:?usage: example.sh FILE}"
