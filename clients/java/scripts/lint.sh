#!/usr/bin/env bash
# Runs Checkstyle and ktlint on the files that release 672a9c0 did not have. .ci/install/java.sh installs both.
set -euo pipefail
cd "$(dirname "$0")/.."
tools="${CI_TOOLS:-../../target/ci-tools}/java"
java=(java -XX:TieredStopAtLevel=1 -XX:+UseSerialGC)

../scripts/new-files.sh '*.java' | xargs --no-run-if-empty --delimiter='\n' --verbose \
  "${java[@]}" -cp "$tools/checkstyle/*" com.puppycrawl.tools.checkstyle.Main -c linters/checkstyle.xml
../scripts/new-files.sh '*.kt' '*.kts' | xargs --no-run-if-empty --delimiter='\n' --verbose \
  "${java[@]}" -jar "$tools/ktlint-cli-all.jar" --relative
