<?xml version="1.0" encoding="UTF-8"?>
<project child.project.url.inherit.append.path="false" xmlns="http://maven.apache.org/POM/4.0.0" xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance" xsi:schemaLocation="http://maven.apache.org/POM/4.0.0 http://maven.apache.org/xsd/maven-4.0.0.xsd">
  <modelVersion>4.0.0</modelVersion>
  <groupId>example.ticketing</groupId>
  <artifactId>ticketing-client-parent</artifactId>
  <version>0.3.0</version>
  <packaging>pom</packaging>
  <name>Ticketing for the JVM</name>
  <description>Java client for the Ticketing lock server, its Kotlin extensions and its adapters</description>
  <url>https://ticketing.example/ticketing</url>
  <licenses>
    <license><name>MIT</name><url>https://spdx.org/licenses/MIT.html</url></license>
    <license><name>Apache-2.0</name><url>https://spdx.org/licenses/Apache-2.0.html</url></license>
  </licenses>
  <developers>
    <developer><name>The Ticketing developers</name></developer>
  </developers>
  <scm child.scm.connection.inherit.append.path="false" child.scm.url.inherit.append.path="false">
    <connection>scm:git:https://ticketing.example/ticketing</connection>
    <url>https://ticketing.example/ticketing</url>
  </scm>
  <modules>
    <module>client</module>
    <module>junit</module>
    <module>kotlin</module>
    <module>shedlock</module>
    <module>spring-integration</module>
  </modules>
  <properties>
    <maven.compiler.release>17</maven.compiler.release>
    <project.build.sourceEncoding>UTF-8</project.build.sourceEncoding>
    <junit.version>6.1.3</junit.version>
    <!-- The oldest compiler that can use the Kotlin module, and the standard library that comes with it. -->
    <kotlin.oldest.version>2.2.0</kotlin.oldest.version>
    <coroutines.version>1.10.2</coroutines.version>
    <kotlin.compiler.daemon>false</kotlin.compiler.daemon>
    <kotlin.compiler.jvmTarget>17</kotlin.compiler.jvmTarget>
  </properties>
  <build>
    <resources>
      <resource>
        <!-- Relative to the folder of a module. -->
        <directory>${project.basedir}/../../..</directory>
        <includes>
          <include>LICENSE-APACHE</include>
          <include>LICENSE-MIT</include>
        </includes>
        <targetPath>META-INF</targetPath>
      </resource>
      <resource>
        <directory>${project.basedir}/..</directory>
        <includes>
          <include>README.md</include>
        </includes>
        <targetPath>META-INF</targetPath>
      </resource>
    </resources>
    <pluginManagement>
      <plugins>
        <plugin><artifactId>maven-clean-plugin</artifactId><version>3.4.0</version></plugin>
        <plugin><artifactId>maven-resources-plugin</artifactId><version>3.3.1</version></plugin>
        <plugin>
          <artifactId>maven-compiler-plugin</artifactId>
          <version>3.16.0</version>
          <configuration>
            <showWarnings>true</showWarnings>
            <compilerArgs>
              <arg>-Xlint:all,-requires-automatic</arg>
              <arg>-Werror</arg>
            </compilerArgs>
          </configuration>
        </plugin>
        <plugin><artifactId>maven-surefire-plugin</artifactId><version>3.6.1</version></plugin>
        <plugin><artifactId>maven-jar-plugin</artifactId><version>3.4.2</version></plugin>
        <plugin><artifactId>maven-install-plugin</artifactId><version>3.1.4</version></plugin>
        <plugin><artifactId>maven-deploy-plugin</artifactId><version>3.1.4</version></plugin>
      </plugins>
    </pluginManagement>
  </build>
  <profiles>
    <profile>
      <!-- Tests with other software. A release does not need them, and its profile turns this one off. -->
      <id>integrations</id>
      <activation><activeByDefault>true</activeByDefault></activation>
      <modules>
        <module>kotlin-oldest</module>
        <module>spring-boot</module>
      </modules>
    </profile>
    <profile>
      <!-- Adds the sources and the documentation that a Maven repository requires. -->
      <id>release</id>
      <build>
        <plugins>
          <plugin>
            <artifactId>maven-source-plugin</artifactId>
            <version>3.3.1</version>
            <executions>
              <execution><id>sources</id><goals><goal>jar-no-fork</goal></goals></execution>
            </executions>
          </plugin>
        </plugins>
      </build>
    </profile>
  </profiles>
</project>
