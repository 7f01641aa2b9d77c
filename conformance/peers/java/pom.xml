<?xml version="1.0" encoding="UTF-8"?>
<!-- Only downloads Redisson. ../peer.sh compiles. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>example.ticketing</groupId>
  <artifactId>peer</artifactId>
  <version>0</version>
  <properties>
    <mdep.outputFile>target/class-path</mdep.outputFile>
    <mdep.regenerateFile>true</mdep.regenerateFile>
  </properties>
  <dependencies>
    <dependency><groupId>org.redisson</groupId><artifactId>redisson</artifactId><version>4.9.0</version></dependency>
  </dependencies>
  <build>
    <plugins>
      <plugin><artifactId>maven-dependency-plugin</artifactId><version>3.11.0</version></plugin>
    </plugins>
  </build>
</project>
