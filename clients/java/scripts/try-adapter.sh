#!/usr/bin/env bash
# Takes a lock with an adapter in an empty Maven project, which it makes in the current folder. The adapter comes from Maven's
# local repository or from the one at URL: try-adapter.sh shedlock|spring-boot-3|spring-boot-4 SERVER_PROGRAM [URL]
set -euo pipefail
client="$(cd "$(dirname "$0")/.." && pwd)"
trial="$1" server="$2" url="${3:-}"

# boot VERSION: prints the dependency management of Spring Boot.
boot() {
  echo "<dependencyManagement><dependencies><dependency><groupId>org.springframework.boot</groupId>
    <artifactId>spring-boot-dependencies</artifactId><version>$1</version><type>pom</type><scope>import</scope>
    </dependency></dependencies></dependencyManagement>"
}

sources="$trial/src/main/java"
mkdir -p "$sources"
module=spring-integration management=
case "$trial" in
shedlock)
  module=shedlock work="Example.report(broker);"
  ;;
spring-boot-3)
  management="$(boot 3.5.16)"
  work='var locks = new ticketing.spring.TicketingLockRegistry6(broker, java.time.Duration.ofHours(2));
    long token = locks.executeLocked("order import", () -> { return locks.token("order import"); });
    System.out.println("fencing token " + Long.toUnsignedString(token));'
  ;;
spring-boot-4)
  management="$(boot 4.2.1)" work="System.out.println(Example.importOrders(broker));"
  ;;
*) echo "there is no trial \`$trial\`" >&2; exit 2 ;;
esac
if [[ "$work" == *Example* ]]; then
  # A test compares this file with the adapter's README.
  sed 's/^package \(.*\);/import \1.*;/' "$client/$module"/src/test/java/ticketing/*/Example.java >"$sources/Example.java"
fi
cat >"$sources/Main.java" <<JAVA
class Main {
  public static void main(String[] args) throws Exception {
    try (var broker = ticketing.Broker.fromEnv()) { $work }
  }
}
JAVA
cat >"$trial/pom.xml" <<XML
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>user</groupId>
  <artifactId>example</artifactId>
  <version>1</version>
  <properties>
    <maven.compiler.release>25</maven.compiler.release>
    <project.build.sourceEncoding>UTF-8</project.build.sourceEncoding>
  </properties>
  ${url:+<repositories><repository><id>packages</id><url>$url</url></repository></repositories>}
  $management
  <dependencies>$(sed -n '/^<dependency>/,/^<\/dependency>/p' "$client/$module/README.md")</dependencies>
</project>
XML
mvn --quiet --batch-mode --no-transfer-progress -Dstyle.color=never -f "$trial" compile \
  org.apache.maven.plugins:maven-dependency-plugin:3.11.0:build-classpath -Dmdep.outputFile="$PWD/$trial/classpath" >&2
"$server" dev --long-holds -- java -cp "$trial/target/classes:$(cat "$trial/classpath")" Main | grep 'fencing token [1-9]'
