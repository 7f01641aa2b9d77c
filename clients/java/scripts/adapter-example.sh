#!/usr/bin/env bash
# Runs a Java source file with the client, an adapter and its framework: adapter-example.sh MODULE FILE
# The module's tests must have run, because their report has the class path.
set -euo pipefail
module="$(cd "$(dirname "$0")/../$1" && pwd)"
reports=("$module"/target/surefire-reports/TEST-*.Lock*Test.xml)
classes="$(sed -n 's/.*name="surefire.test.class.path" value="\([^"]*\)".*/\1/p' "${reports[0]}")"
# Without the tests' own classes, which have an Example too.
java -cp "${classes#*/test-classes:}" "$2"
