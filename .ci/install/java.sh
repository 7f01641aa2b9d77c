#!/usr/bin/env bash
# The plugins and libraries of the Java client, SQLite's driver for its examples, Checkstyle and ktlint.
set -euo pipefail
. "$(dirname "$0")/../lib/install.sh"
cd "$(dirname "$0")/../../clients/java"

debian openssl
program python3 python3
scripts/sqlite-jar.sh >/dev/null

tools="$CI_TOOLS/java"
poms="$(cat pom.xml ./*/pom.xml | sha256sum)"
is_complete "$tools" "$poms" && exit
rm -rf "$tools"
mkdir -p "$tools/poms"
cp --parents pom.xml ./*/pom.xml "$tools/poms"
export MAVEN_OPTS="-XX:TieredStopAtLevel=1 -XX:+UseSerialGC ${MAVEN_OPTS:-}"
maven=(mvn --quiet --batch-mode --no-transfer-progress)
# A build without sources fills Maven's local repository. Two builds must not download the same file at the same time.
"${maven[@]}" --file "$tools/poms" package
"${maven[@]}" --file "$tools/poms/linters" -Dlinters="$tools" validate
rm -rf "$tools/poms"
echo "$poms" >"$tools/complete"
