#!/usr/bin/env bash
# Tries the wheels and npm packages of the programs, with no Rust on the PATH: without-rust.sh FOLDER [TRIAL...]
# Most trials also need the clients' packages, and those that end in `platforms` the packages of all platforms.
. "$(dirname "$0")/empty-place.sh"
trials=("${@:2}")
[ $# -gt 1 ] || trials=(pip npm pnpm files wheel_platforms npm_platforms npm_ci_platforms)

# Each platform in npm, with a platform of pip that must take the same programs, and how `file` describes them.
platforms=(
  'linux x64 manylinux_2_17_x86_64 ELF.*x86-64.*static'
  'linux x64 musllinux_1_1_x86_64 ELF.*x86-64.*static'
  'linux arm64 manylinux2014_aarch64 ELF.*aarch64.*static'
  'linux arm64 musllinux_1_1_aarch64 ELF.*aarch64.*static'
  'darwin arm64 macosx_14_0_arm64 Mach-O.*arm64'
  'darwin x64 macosx_14_0_x86_64 Mach-O.*x86_64'
  'win32 x64 win_amd64 PE32+.*x86-64'
)

# Starts a registry with the npm packages, which ends with the trial, and makes an empty project that knows no other.
enter_npm_project() {
  local url
  coproc node "$checkout/packaging/try/registry.mjs" "$packages"
  read -r -t 60 url <&"${COPROC[0]}" || fail "the registry has not started"
  echo '{ "private": true }' >package.json
  printf '%s\n' "registry=$url" audit=false fund=false update-notifier=false >.npmrc
  export npm_config_registry="$url" npm_config_cache="$PWD/../cache" XDG_CACHE_HOME="$PWD/../cache" XDG_DATA_HOME="$PWD/../data"
}

# has_programs FOLDER PATTERN: both programs are there, and are for the right platform.
has_programs() {
  [ "$(file --brief "$1"/ticketing* | grep --count "$2")" = 2 ] || fail "not two programs like $2: $(file "$1"/*)"
}

# takes_lock FOLDER: both programs there are those of the checkout, and work together.
takes_lock() {
  has_version "$1/ticketing-server"
  has_version "$1/ticketing"
  # shellcheck disable=SC2016 # Expanded by sh.
  "$1/ticketing-server" dev -- "$1/ticketing" lock key -- sh -c '[ "$TICKETING_FENCING_TOKEN" -gt 0 ]'
}

try_pip() {
  local path="$PATH"
  enter_python_environment
  pip install "$packages"/ticketing_client-*.whl "$packages"/ticketing_server-*linux*"$(uname -m)".whl pytest
  cp "$checkout/clients/python/tests/test_handbook.py" .
  # The environment is not activated, so the helper has to find the server.
  PATH="$path" venv/bin/pytest
  takes_lock venv/bin
}

# javascript COMMAND...: the command installs, and then the tests pass.
javascript() {
  enter_npm_project
  "$@" --save-dev ticketing-client ticketing-server
  cp "$checkout/clients/javascript/test/programs/handbook.test.mjs" "$checkout/packaging/try/launcher.test.mjs" .
  node --test handbook.test.mjs launcher.test.mjs
  takes_lock node_modules/.bin
}
try_npm() { javascript npm install; }
# The lock file needs the packages of all platforms, as a real registry has them.
try_npm_ci_platforms() {
  try_npm
  npm ci
  node --test handbook.test.mjs
}
try_pnpm() { javascript pnpm add; }

# The commands for files in docs/src/install.md.
try_files() {
  local command commands=0
  ln --symbolic "$packages" packages
  echo '{ "private": true }' >package.json
  enter_python_environment
  export npm_config_cache="$PWD/../cache"
  # shellcheck disable=SC2016 # Backticks of Markdown.
  while read -r command; do
    bash -c "${command//VERSION/$version}" </dev/null
    commands=$((commands + 1))
  done < <(grep --only-matching -E '`(pip|npm) install [^`]*packages[^`]*`' "$checkout/docs/src/install.md" | tr --delete '`')
  [ $commands = 2 ] || fail "install.md has $commands commands for files, not 2"
  takes_lock venv/bin
  takes_lock node_modules/.bin
  npm install --save-dev --offline "./packages/ticketing-client-$version.tgz"
  npm ci --offline
  cp "$checkout/clients/javascript/test/programs/handbook.test.mjs" .
  node --test handbook.test.mjs
}

try_wheel_platforms() {
  local line tag pattern
  twine check --strict "$packages"/ticketing_server-*.whl
  enter_python_environment
  for line in "${platforms[@]}"; do
    read -r _ _ tag pattern <<<"$line"
    pip download --no-index --find-links "$packages" --only-binary :all: --platform "$tag" --dest "$tag" ticketing-server
    # It compares each file with its checksum.
    wheel unpack --dest "$tag" "$tag"/*.whl
    has_programs "$tag"/*/*.data/scripts "$pattern"
    grep --quiet . "$tag"/*/*.dist-info/licenses/THIRD-PARTY.txt || fail "$tag: the licences are missing"
  done
}

try_npm_platforms() {
  local line system processor pattern package
  enter_npm_project
  for line in "${platforms[@]}"; do
    read -r system processor _ pattern <<<"$line"
    rm -rf node_modules
    npm install --no-save --no-package-lock --os "$system" --cpu "$processor" ticketing-server
    package="node_modules/ticketing-server-$system-$processor"
    [ "$(echo node_modules/ticketing-server-*)" = "$package" ] || fail "$system-$processor gets" node_modules/*
    has_programs "$package/bin" "$pattern"
    [ -s "$package/THIRD-PARTY.txt" ] || fail "$package: the licences are missing"
  done
}

IFS=: read -r -a folders <<<"$PATH"
kept=
for folder in "${folders[@]}"; do
  [[ -e $folder/cargo || -e $folder/rustc || -e $folder/ticketing-server ]] || kept+=":$folder"
done
PATH="${kept#:}"
run_trials "${trials[@]}"
