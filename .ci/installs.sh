#!/usr/bin/env bash
# Installs the Python and JavaScript clients as users do, with the server's package and no Rust, and the Python client from a git URL.
# .ci/packages.sh tries all clients and platforms.
set -euo pipefail
cd "$(dirname "$0")/.."
.ci/install/javascript.sh
.ci/install/python.sh
# In .ci/run, the check `musl` has made them.
[ -n "${PROGRAMS:-}" ] || .ci/lib/xtask dist --profile dev --no-clients --target x86_64-unknown-linux-musl
. .ci/lib/programs.sh

packages=$(mktemp --directory)
trap 'rm -r "$packages"' EXIT
cp target/packages/ticketing_server-*.whl target/packages/ticketing-server-*.tgz "$packages"
# The clients' own package.sh would install their tools again.
python="$(realpath "${CI_TOOLS:-target/ci-tools}")/python/bin/python"
(cd clients/python && "$python" -m hatchling build --target wheel --directory "$packages")
(cd clients/javascript && npm pack --silent --pack-destination "$packages")

packaging/try/without-rust.sh "$packages" pip npm
packaging/try/git.sh "$PROGRAMS" pip
