#!/usr/bin/env bash
# Compiles and runs a Kotlin source file with the client, its Kotlin module and SQLite: kotlin-example.sh FILE
set -eu
source_file="$(realpath "$1")"
client="$(cd "$(dirname "$0")/.." && pwd)"

# The checks run a program several times, so its classes are kept until the modules change.
sources="$(cd "$client" && find pom.xml {client,kotlin}/{pom.xml,src/main} -type f -exec sha256sum {} + | sort | sha256sum)"
programs="$client/kotlin/target/examples/${sources%% *}"
if [ ! -d "$programs" ]; then
  rm -rf "$(dirname "$programs")"
  # This also downloads the Kotlin compiler into the local repository. IS_BUILT says that the caller has done so.
  [ -n "${IS_BUILT:-}" ] || mvn -q --batch-mode --no-transfer-progress -f "$client" -pl kotlin -am compile
  mkdir -p "$programs"
fi

version() { sed -n "s|.*<$1.version>\(.*\)</$1.version>.*|\1|p" "$client/pom.xml" "$client/kotlin/pom.xml"; }
repository="${MAVEN_REPOSITORY:-$HOME/.m2/repository}/org/jetbrains"
# The compiler depends on an older kotlin-reflect than its own version.
reflect="$(sed -n '/>kotlin-reflect</{n;s|.*<version>\(.*\)<.*|\1|p}' "$repository/kotlin/kotlin-compiler-embeddable/$(version kotlin)"/*.pom)"
# Other builds may have left the compiler's plugin for scripts there, which needs more libraries.
jars=$(find "$repository" ! -name "kotlin-scripting-*" \
  -name "kotlin*-$(version kotlin).jar" -o -name "kotlinx-coroutines-core-jvm-$(version coroutines).jar" -o -name "annotations-*.jar" |
  tr '\n' ':')
classes="$client/client/target/classes:$client/kotlin/target/classes"

name="$(basename "$source_file" .kt)"
text="$(sha256sum <"$source_file")"
program="$programs/$name-${text%% *}"
if [ ! -d "$program" ]; then
  work="$(mktemp --directory --tmpdir="$programs")"
  java -XX:TieredStopAtLevel=1 -XX:+UseSerialGC -cp "$jars$repository/kotlin/kotlin-reflect/$reflect/*" \
    org.jetbrains.kotlin.cli.jvm.K2JVMCompiler -no-stdlib -no-reflect -jvm-target 25 -cp "$jars$classes" -d "$work" "$source_file"
  mv "$work" "$program"
fi
java --enable-native-access=ALL-UNNAMED -cp "$program:$jars$classes:$("$client/scripts/sqlite-jar.sh")" "${name}Kt"
