#!/usr/bin/env bash
# Installs clients from a clone and from a git URL with the commands of their READMEs, and takes a lock with each README's program. The URL is
# that of a local repository with the files of this work tree. FOLDER has the program ticketing-server: git.sh FOLDER [TRIAL...]
. "$(dirname "$0")/empty-place.sh"
tools="$(realpath --canonicalize-missing "${CI_TOOLS:-$checkout/target/ci-tools}")"
all=(npm pnpm pnpm10 pip bundler cargo go gocron c cpp java java_adapters kotlin csharp)
trials=("${@:2}")
[ $# -gt 1 ] || trials=("${all[@]}")
published="$(project repository)"
local_url="file://$work/ticketing"
# What the READMEs call the reader's clone.
clone_name=PATH/TO/ticketing

# block README MARK: prints the fenced block after the first comment that begins with MARK.
block() {
  awk -v mark="<!-- $2" '
    { sub(/^<!-- run on a cluster:/, "<!-- run:") }
    index($0, mark) == 1 { is_marked = 1 }
    is_marked && /^```/ { if (is_open) exit; is_open = 1; next }
    is_open' "$checkout/$1/README.md" | grep '' || fail "$1/README.md has no block with the mark \`$2\`"
}

# Prints the path of the current trial's clone, which is beside its project.
clone_path() { realpath ../ticketing; }

# shown CLIENT clone|git TOOL: prints what the README shows for the tool, with the path of the clone. Only the form `git` gets the local URL.
shown() {
  local text
  text="$(block "$1" "from $2: $3 ")" || exit
  [ "$2" = clone ] || text="${text//"$published"/$local_url}"
  echo "${text//$clone_name/$(clone_path)}"
}

# both_forms COMMAND...: runs the command with the last argument `clone` and then `git`, each time in an empty folder.
both_forms() {
  local form
  git clone --quiet "$work/ticketing.git" "$(clone_path)"

  for form in clone git; do
    mkdir "../from-$form"
    cd "../from-$form"
    ("$@" "$form")
  done
}

# follow CLIENT clone|git TOOL: runs the commands that the README shows for the tool.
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

# javascript TOOL clone|git
javascript() {
  local commands
  if [ "$1" = npm ] || [ "$2" = git ]; then
    commands="$(shown clients/javascript "$2" "$1")"
  else
    # For pnpm, the README only says which URL stands for a clone.
    commands="$(shown clients/javascript git "$1")"
    commands="${commands//"$local_url.git"/file://$(clone_path)}"
  fi

  echo '{ "private": true }' >package.json
  bash -e -x -c "$commands"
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
try_npm() { both_forms javascript npm; }
try_pnpm() { both_forms javascript pnpm; }
try_pnpm10() {
  PATH="$tools/pnpm10/bin:$PATH"
  [[ "$(pnpm --version)" == 10.* ]] || fail "pnpm 10 is missing; run .ci/install/packages.sh"
  both_forms javascript pnpm10
}

with_pip() {
  enter_python_environment
  follow clients/python "$1" pip
  program clients/python example.py
  locks python example.py
  # The job's minimum hold would outlast this form and skip the next one's job, so each gets its own server.
  for adapter in lock.py job.py; do
    program clients/python/adapters $adapter
    locks "$packages/ticketing-server" dev -- python $adapter
  done
}
try_pip() { both_forms with_pip; }

with_bundler() {
  export BUNDLE_PATH="$PWD/gems" BUNDLE_USER_HOME="$PWD/bundler"
  shown clients/ruby "$1" bundler >Gemfile
  bundle install
  program clients/ruby example.rb
  locks bundle exec ruby example.rb
}
try_bundler() { both_forms with_bundler; }

with_cargo() {
  cargo init --quiet --name example --vcs none
  follow crates/client "$1" cargo
  cargo add --quiet tokio --features macros,rt-multi-thread
  program crates/client src/main.rs
  locks cargo run --quiet
}

try_cargo() {
  # Cargo keeps its clones in its home. Only the downloaded crates are shared.
  local usual="${CARGO_HOME:-$HOME/.cargo}"
  export CARGO_HOME="$PWD/../cargo" CARGO_TARGET_DIR="$PWD/../target" CARGO_PROFILE_DEV_DEBUG=0
  mkdir "$CARGO_HOME"
  ln --symbolic "$usual/registry" "$usual/config.toml" "$CARGO_HOME"
  both_forms with_cargo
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

with_go() {
  local commands
  export GOPROXY=off
  go_project clients/go
  commands="$(shown clients/go "$1" go)"
  [ "$1" = clone ] || commands="${commands//"=${published#*://}/"/=$go_path/}"
  bash -e -x -c "$commands"
  locks go run .
}
try_go() { both_forms with_go; }

with_gocron() {
  local commands
  go_project clients/go/gocron
  commands="$(shown clients/go/gocron clone go)"
  # The README only says how to change these commands for git.
  [ "$1" = clone ] || commands="$(sed -E "s|$(clone_path)([^ ]*)|$go_path\1@main|" <<<"$commands")"
  bash -e -x -c "$commands"
  locks "$packages/ticketing-server" dev --long-holds -- go run .
}
try_gocron() { both_forms with_gocron; }

# install_library CLIENT: installs below the current folder instead of into the system, and builds and runs the program.
install_library() {
  local commands
  export CMAKE_INSTALL_PREFIX="$PWD/installed" PKG_CONFIG_PATH="$PWD/installed/lib/pkgconfig"
  commands="$(shown "$1" clone cmake)"
  bash -e -x -c "${commands//sudo /}"
  PATH="$packages:$PATH" locks follow "$1" clone cc
}

# fetch_content CLIENT LANGUAGE FILE
fetch_content() {
  printf '%s\n' 'cmake_minimum_required(VERSION 4.4)' "project(example $2)" "add_executable(example $3)" >CMakeLists.txt
  shown "$1" git cmake >>CMakeLists.txt
  cmake -S . -B build -DCMAKE_BUILD_TYPE=Debug
  cmake --build build
  locks build/example
}

# with_cmake CLIENT LANGUAGE FILE clone|git
with_cmake() {
  program "$1" "$3"
  if [ "$4" = clone ]; then install_library "$1"; else fetch_content "$@"; fi
}
try_c() { both_forms with_cmake clients/c C example.c; }
try_cpp() { both_forms with_cmake clients/cpp CXX example.cpp; }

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
  follow clients/java git git
  commands="$(shown clients/java clone maven)"
  bash -e -x -c "${commands/-pl junit/-pl shedlock,spring-integration}"
  for trial in shedlock spring-boot-3 spring-boot-4; do
    "$checkout/clients/java/scripts/try-adapter.sh" "$trial" "$packages/ticketing-server"
  done
}

try_java() {
  local repository dependency
  maven_repository
  follow clients/java git git
  follow clients/java clone maven
  program clients/java Example.java
  PATH="$packages:$PATH" locks follow clients/java clone java
  program clients/java Sale.java
  PATH="$packages:$PATH" follow clients/java clone sale | grep 'seat 5: yours'
  rm Sale.java

  echo 'class Helper { ticketing.junit.TestServer server; }' >Helper.java
  dependency="$(shown clients/java clone gradle)"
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
  follow clients/java/kotlin git git
  follow clients/java/kotlin clone maven
  shown clients/java/kotlin clone gradle >build.gradle.kts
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
  follow clients/csharp git git
  follow clients/csharp clone dotnet
  program clients/csharp Program.cs
  dotnet build "${BUILD_FLAGS[@]}"
  locks dotnet bin/Debug/net10.0/Example.dll

  follow clients/csharp/distributed-lock clone dotnet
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
