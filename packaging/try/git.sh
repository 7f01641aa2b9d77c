#!/usr/bin/env bash
# Installs clients from a git URL with the commands of their READMEs, and takes a lock with each README's program. The URL is that
# of a local repository with the files of this work tree. FOLDER has the program ticketing-server: git.sh FOLDER [TRIAL...]
. "$(dirname "$0")/empty-place.sh"
tools="$(realpath --canonicalize-missing "${CI_TOOLS:-$checkout/target/ci-tools}")"
all=(npm pnpm pnpm10 pip bundler cargo go gocron c cpp java java_adapters kotlin csharp)
trials=("${@:2}")
[ $# -gt 1 ] || trials=("${all[@]}")
published="$(project repository)"
local_url="file://$work/ticketing"

# block README MARK: prints the fenced block after the first comment that begins with MARK.
block() {
  awk -v mark="<!-- $2" '
    { sub(/^<!-- run on a cluster:/, "<!-- run:") }
    index($0, mark) == 1 { is_marked = 1 }
    is_marked && /^```/ { if (is_open) exit; is_open = 1; next }
    is_open' "$checkout/$1/README.md" | grep '' || fail "$1/README.md has no block with the mark \`$2\`"
}

# shown CLIENT TOOL: prints what the README shows for the tool, with the local URL.
shown() {
  local text
  text="$(block "$1" "from git: $2 ")" || exit
  echo "${text//"$published"/$local_url}"
}

# follow CLIENT TOOL: runs the commands that the README shows for the tool.
follow() {
  local commands
  commands="$(shown "$@")"
  echo "$commands"
  bash -e -c "$commands"
}

# program CLIENT FILE: writes the README's program.
program() { block "$1" "run: $2:" >"$2"; }

# locks COMMAND...: runs the program, which must get a lock.
locks() {
  local output
  output="$("$@")"
  grep 'with fencing token [1-9]' <<<"$output" || fail "\`$*\` printed no token: $output"
}

javascript() {
  echo '{ "private": true }' >package.json
  follow clients/javascript "$1"
  program clients/javascript example.mjs
  locks node example.mjs
  # Every file that the package exports is there, and both kinds of module load.
  node --input-type=module - <<'JS'
import { accessSync } from "node:fs";
import { createRequire } from "node:module";
const require = createRequire(`${process.cwd()}/`);
const { exports } = require("ticketing-client/package.json");
const files = (entry) => (typeof entry === "string" ? [entry] : Object.values(entry).flatMap(files));
for (const file of files(exports)) accessSync(`node_modules/ticketing-client/${file}`);
for (const path of Object.keys(exports).filter((path) => !path.endsWith(".json"))) {
  require(`ticketing-client${path.slice(1)}`);
  await import(`ticketing-client${path.slice(1)}`);
}
JS
  cp "$checkout/clients/javascript/test/programs/adapters.mjs" .
  locks "$packages/ticketing-server" dev --long-holds -- node adapters.mjs
}
try_npm() { javascript npm; }
try_pnpm() { javascript pnpm; }
try_pnpm10() {
  PATH="$tools/pnpm10/bin:$PATH"
  [[ "$(pnpm --version)" == 10.* ]] || fail "pnpm 10 is missing; run .ci/install/packages.sh"
  javascript pnpm10
}

try_pip() {
  enter_python_environment
  follow clients/python pip
  program clients/python example.py
  locks python example.py
  for adapter in lock.py job.py; do
    program clients/python/adapters $adapter
    locks python $adapter
  done
}

try_bundler() {
  export BUNDLE_PATH="$PWD/gems" BUNDLE_USER_HOME="$PWD/bundler"
  shown clients/ruby bundler >Gemfile
  bundle install
  program clients/ruby example.rb
  locks bundle exec ruby example.rb
}

try_cargo() {
  # Cargo keeps its clones in its home. Only the downloaded crates are shared.
  local usual="${CARGO_HOME:-$HOME/.cargo}"
  export CARGO_HOME="$PWD/../cargo" CARGO_PROFILE_DEV_DEBUG=0
  mkdir "$CARGO_HOME"
  ln --symbolic "$usual/registry" "$usual/config.toml" "$CARGO_HOME"
  cargo init --quiet --name example --vcs none
  follow crates/client cargo
  cargo add --quiet tokio --features macros,rt-multi-thread
  program crates/client src/main.rs
  locks cargo run --quiet
}

# Go takes no URL. With `.git` in the path it asks no web server, and git turns to the local repository. The project's own host
# will not do, because Go refuses that suffix for github.com.
go_path=local.invalid/ticketing.git

# go_project CLIENT: makes a project with the README's program.
go_project() {
  git config --file "$GIT_CONFIG_GLOBAL" "url.$local_url.insteadOf" "https://${go_path%.git}"
  export GOPRIVATE="$go_path" GOMODCACHE="$PWD/../modules" GOFLAGS=-modcacherw
  go mod init example
  program "$1" main.go
}

try_go() {
  local commands
  export GOPROXY=off
  go_project clients/go
  commands="$(shown clients/go go)"
  bash -e -x -c "${commands//"=${published#*://}/"/=$go_path/}"
  locks go run .
}

try_gocron() {
  local commands
  go_project clients/go/gocron
  commands="$(shown clients/go/gocron go | sed "s|PATH/TO\([^ ]*\)|$go_path\1@main|")"
  bash -e -x -c "$commands"
  locks "$packages/ticketing-server" dev --long-holds -- go run .
}

# fetch_content CLIENT LANGUAGE FILE
fetch_content() {
  program "$1" "$3"
  printf '%s\n' 'cmake_minimum_required(VERSION 4.4)' "project(example $2)" "add_executable(example $3)" >CMakeLists.txt
  shown "$1" cmake >>CMakeLists.txt
  cmake -S . -B build -DCMAKE_BUILD_TYPE=Debug
  cmake --build build
  locks build/example
}
try_c() { fetch_content clients/c C example.c; }
try_cpp() { fetch_content clients/cpp CXX example.cpp; }

# Sets repository, a local one that has Maven's downloads, but no installed version of this client.
maven_repository() {
  repository="$PWD/../repository"
  mkdir -p ~/.m2/repository
  cp -r ~/.m2/repository "$repository"
  rm -rf "${repository:?}/$(project maven_group | tr . /)"
  export MAVEN_OPTS="-XX:TieredStopAtLevel=1 -Dmaven.repo.local=$repository"
}

try_java_adapters() {
  local repository commands trial
  maven_repository
  commands="$(shown clients/java maven)"
  bash -e -x -c "${commands/-pl junit/-pl shedlock,spring-integration}"
  for trial in shedlock spring-boot-3 spring-boot-4; do
    "$checkout/clients/java/scripts/try-adapter.sh" "$trial" "$packages/ticketing-server"
  done
}

try_java() {
  local repository dependency
  maven_repository
  follow clients/java maven
  program clients/java Example.java
  PATH="$packages:$PATH" locks follow clients/java java
  program clients/java Sale.java
  PATH="$packages:$PATH" follow clients/java sale | grep 'seat 5: yours'
  rm Sale.java

  echo 'class Helper { ticketing.junit.TestServer server; }' >Helper.java
  dependency="$(shown clients/java gradle)"
  touch settings.gradle
  cat >build.gradle <<GRADLE
plugins { id("application") }
repositories { mavenLocal() }
dependencies { $dependency }
// The helper for tests must have been installed too.
dependencies { ${dependency/ticketing-client/ticketing-junit} }
sourceSets.main.java.srcDir(".")
application { mainClass = "Example" }
GRADLE
  locks gradle --quiet --offline --no-daemon --gradle-user-home ../gradle -Dmaven.repo.local="$repository" run
}

try_kotlin() {
  local repository
  maven_repository
  follow clients/java/kotlin maven
  shown clients/java/kotlin gradle >build.gradle.kts
  mkdir -p src/main/kotlin
  block clients/java/kotlin "run: Example.kt:" >src/main/kotlin/Main.kt
  # Maven Central has Kotlin's plugin too, so the trial doesn't need Gradle's plugin portal. It must leave no daemon behind.
  echo 'pluginManagement { repositories { mavenCentral() } }' >settings.gradle
  locks gradle --quiet --no-daemon -Pkotlin.compiler.execution.strategy=in-process --gradle-user-home ../gradle \
    -Dmaven.repo.local="$repository" run
}

try_csharp() {
  . "$checkout/clients/csharp/scripts/env.sh"
  cat >Example.csproj <<'XML'
<Project Sdk="Microsoft.NET.Sdk">
  <PropertyGroup>
    <OutputType>Exe</OutputType>
    <TargetFramework>net10.0</TargetFramework>
    <ImplicitUsings>enable</ImplicitUsings>
    <UseAppHost>false</UseAppHost>
  </PropertyGroup>
</Project>
XML
  follow clients/csharp dotnet
  program clients/csharp Program.cs
  dotnet build "${BUILD_FLAGS[@]}"
  locks dotnet bin/Debug/net10.0/Example.dll

  follow clients/csharp/distributed-lock dotnet
  rm Program.cs
  program clients/csharp/distributed-lock Provider.cs
  dotnet build "${BUILD_FLAGS[@]}"
  locks "$packages/ticketing-server" dev --long-holds -- dotnet bin/Debug/net10.0/Example.dll
}

# No command can reach another repository than the local one.
export GIT_CONFIG_GLOBAL="$work/gitconfig"
printf '%s\n' '[user]' 'name = Trial' 'email = trial@ticketing.example' '[protocol]' 'allow = never' \
  '[protocol "file"]' 'allow = always' '[core]' 'compression = 1' >"$GIT_CONFIG_GLOBAL"
git init --quiet --bare --initial-branch=main "$work/ticketing.git"
git -C "$checkout" --git-dir="$work/ticketing.git" --work-tree=. add --all
git -C "$checkout" --git-dir="$work/ticketing.git" --work-tree=. commit --quiet --message "The work tree"

start "$packages/ticketing-server" --listen 127.0.0.1:0 --log error
export TICKETING_URL="ticketing://$address"
run_trials "${trials[@]}"
