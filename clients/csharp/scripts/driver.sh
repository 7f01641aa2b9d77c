#!/usr/bin/env bash
# Runs the conformance driver.
set -eu
cd "$(dirname "$0")/.."
. scripts/env.sh
exec dotnet driver/bin/Release/net10.0/Driver.dll
