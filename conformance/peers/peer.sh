#!/usr/bin/env bash
# Builds, lints or runs the program that takes a language's usual Redis lock.
# The contract is conformance/DRIVER.md. The linters are those that .ci/install installs for the clients.
set -euo pipefail
cd "$(dirname "$0")"
. ../../.ci/lib/install.sh
. ../../.ci/lib/gems.sh
clients="$PWD/../../clients"
hiredis="$CI_TOOLS/hiredis-source"
if [ "$*" = lint ]; then
  for folder in */; do ./peer.sh lint "${folder%/}"; done
  exit
fi
usage="usage: peer.sh build LANGUAGE | lint [LANGUAGE] | run LANGUAGE PORT [CA_FILE]"
: "${2:?$usage}"
cd "${2%-blocking}"

# hiredis_source VERSION: unpacks hiredis from the source of its makers' Python binding. The builds of Debian 12 and conda-forge have no TLS.
hiredis_source() {
  is_complete "$hiredis" "$1" && return
  rm -rf "$hiredis"
  python3 -m pip download --quiet --disable-pip-version-check --no-deps --no-binary hiredis --dest "$hiredis" "hiredis==$1"
  tar --extract --file "$hiredis/hiredis-$1.tar.gz" --directory "$hiredis" --strip-components 2 "hiredis-$1/vendor/hiredis"
  (cd "$hiredis" && cc -O3 -c hiredis/{alloc,async,hiredis,net,read,sds,ssl}.c)
  echo "$1" >"$hiredis/complete"
}

case "$1 $2" in
  "build c")
    hiredis_source 3.5.0 # It has hiredis 1.5.0.
    cc -O2 -Wall -Wextra -Werror -pthread -isystem "$hiredis" -o peer peer.c "$hiredis"/*.o -lssl -lcrypto
    ;;
  "lint c") clang-format-22 --style="file:$clients/c/.clang-format" --dry-run --Werror peer.c ;;
  "run c" | "run go") exec ./peer "${@:3}" ;;

  "build go") go build -o peer . ;;
  "lint go")
    "$(go env GOROOT)/bin/gofmt" -d . | diff /dev/null -
    go vet .
    "$CI_TOOLS/staticcheck/bin/staticcheck" .
    ;;

  "build java")
    [ target/class-path -nt pom.xml ] || mvn --quiet --batch-mode dependency:build-classpath
    javac -Xlint:all,-classfile,-path -Werror -proc:none -cp "$(cat target/class-path)" -d target Peer.java
    ;;
  "lint java")
    java -cp "$CI_TOOLS/java/checkstyle/*" com.puppycrawl.tools.checkstyle.Main \
      -c "$clients/java/linters/checkstyle.xml" Peer.java
    ;;
  "run java") exec java -cp "target:$(cat target/class-path)" peer.Peer "${@:3}" ;;

  "build javascript") [ node_modules/.package-lock.json -nt package-lock.json ] || npm ci --loglevel=error ;;
  "lint javascript")
    "$clients/javascript/scripts/prepare.sh"
    "$clients/javascript/node_modules/.bin/prettier" --print-width 120 --check peer.mjs
    ;;
  "run javascript") exec node peer.mjs "${@:3}" ;;

  "build python" | "build python-blocking") pypi redis-py redis==8.2.1 hiredis==3.5.0 ;;
  "lint python")
    "$CI_TOOLS/python/bin/ruff" check --no-cache --config "$clients/python/pyproject.toml" .
    "$CI_TOOLS/python/bin/ruff" format --no-cache --check --config "$clients/python/pyproject.toml" .
    "$CI_TOOLS/python/bin/mypy" --strict --cache-dir /dev/null --python-executable "$CI_TOOLS/redis-py/bin/python" peer.py
    ;;
  "run python" | "run python-blocking") exec "$CI_TOOLS/redis-py/bin/python" peer.py "$2" "${@:3}" ;;

  "build ruby") debian_gems ruby/redis forky ruby-{connection-pool,redis,redis-client} ;; # Debian 14 has the newest redis-rb.
  "lint ruby")
    # shellcheck source=../../clients/ruby/scripts/env.sh
    . "$clients/ruby/scripts/env.sh"
    rubocop --cache false --config "$clients/ruby/.rubocop.yml" peer.rb
    ;;
  # Like the driver, it runs on the Ruby that is on the PATH.
  "run ruby") GEM_PATH="$CI_TOOLS/ruby/redis:" exec ruby peer.rb "${@:3}" ;;

  "build rust") cargo build --quiet --release --locked ;;
  "lint rust")
    cargo fmt --check
    # The repository's clippy.toml forbids clocks.
    cargo clippy --quiet --locked -- -D warnings -A clippy::disallowed_methods
    ;;
  "run rust") exec "${CARGO_TARGET_DIR:-target}/release/peer" "${@:3}" ;;

  *) echo "$usage" >&2 && exit 2 ;;
esac
