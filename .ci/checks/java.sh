#!/usr/bin/env bash
# Builds, lints and tests the Java client, its Kotlin module and its adapters, warnings denied. Checks their public API,
# and runs the Kotlin guide's examples and those of the last release.
set -euo pipefail
cd "$(dirname "$0")/../.."
.ci/install/java.sh
. .ci/lib/programs.sh
clients/java/scripts/lint.sh

# The judge of the clients may be building in clients/java.
copy="$(mktemp --directory)"
trap 'rm -rf "$copy"' EXIT
clients/scripts/copy.sh java "$copy"
client="$copy/clients/java"

# Maven, the compilers and the tests end before the JVM's optimising compiler has paid for itself.
export JAVA_TOOL_OPTIONS="-XX:TieredStopAtLevel=1 -XX:+UseSerialGC ${JAVA_TOOL_OPTIONS:-}"
export CONFORMANCE_SERVER="${CONFORMANCE_SERVER:-$PROGRAMS/ticketing-server}" PATH="$PROGRAMS:$PATH"
mvn --batch-mode --no-transfer-progress --file "$client" -DfailIfNoTests=true verify
export IS_BUILT=1
"$client/scripts/public-api.sh"
clients/scripts/run_examples.py "$client" clients/java/kotlin/README.md
tests/compatibility/released_examples.py "$client" clients/java/README.md
