#!/usr/bin/env bash
# Uses the packaged modules in an empty Java project and an empty Kotlin project: try-package.sh DIR
. "$(dirname "$0")/../../scripts/try-package.sh"
group="$(sed -n 's/^  <groupId>\(.*\)<.*/\1/p' "$client/pom.xml")"
mkdir repository
(cd repository && jar --extract --file="$packages/ticketing-client-$version-maven.zip")

# Reuses Maven's downloads, but not an installed version of this client.
mkdir -p ~/.m2/repository
cp -r ~/.m2/repository cache
rm -rf "cache/${group//.//}"

# project MODULE BUILD: prints the project file.
project() {
  cat <<XML
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>user</groupId>
  <artifactId>example</artifactId>
  <version>1</version>
  <properties>
    <maven.compiler.release>25</maven.compiler.release>
    <project.build.sourceEncoding>UTF-8</project.build.sourceEncoding>
  </properties>
  <repositories>
    <repository><id>packages</id><url>file://$work/repository</url></repository>
  </repositories>
  <dependencies>
    <dependency><groupId>$group</groupId><artifactId>$1</artifactId><version>$version</version></dependency>
  </dependencies>
  <build>$2</build>
</project>
XML
}

# run FOLDER CLASS: compiles the project and runs the class with its dependencies.
run() {
  mvn --quiet --batch-mode --no-transfer-progress -Dstyle.color=never -Dmaven.repo.local="$work/cache" -f "$1" compile \
    org.apache.maven.plugins:maven-dependency-plugin:3.11.0:build-classpath -Dmdep.outputFile="$work/classpath" >&2
  java -cp "$1/target/classes:$(cat classpath)" "$2"
}

program Example.java java/src/main/java
project ticketing-client "" >java/pom.xml
run java Example

kotlin="$(sed -n 's/.*<kotlin.version>\(.*\)<.*/\1/p' "$client/kotlin/pom.xml")"
client="$client/kotlin" program Example.kt kotlin
project ticketing-client-kotlin "
    <sourceDirectory>.</sourceDirectory>
    <plugins>
      <plugin>
        <groupId>org.jetbrains.kotlin</groupId>
        <artifactId>kotlin-maven-plugin</artifactId>
        <version>$kotlin</version>
        <executions><execution><goals><goal>compile</goal></goals></execution></executions>
      </plugin>
    </plugins>" >kotlin/pom.xml
run kotlin ExampleKt

for trial in shedlock spring-boot-3 spring-boot-4; do
  MAVEN_OPTS="${MAVEN_OPTS:-} -Dmaven.repo.local=$work/cache" "$client/scripts/try-adapter.sh" "$trial" \
    "${CONFORMANCE_SERVER:-$root/target/debug/ticketing-server}" "file://$work/repository" >&2
done
