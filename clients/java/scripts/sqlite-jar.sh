#!/usr/bin/env bash
# Prints the path of the SQLite driver that the README's sale uses. Downloads the driver if Maven's local repository lacks it.
set -euo pipefail
version="$(sed -n 's/.*=org\.xerial:sqlite-jdbc:\([0-9.]*\) .*/\1/p' "$(dirname "$0")/../README.md")"
jar="${MAVEN_REPOSITORY:-$HOME/.m2/repository}/org/xerial/sqlite-jdbc/$version/sqlite-jdbc-$version.jar"
[ -f "$jar" ] || mvn --quiet --batch-mode --no-transfer-progress org.apache.maven.plugins:maven-dependency-plugin:3.11.0:get \
  -Dartifact="org.xerial:sqlite-jdbc:$version" -Dtransitive=false >&2
echo "$jar"
