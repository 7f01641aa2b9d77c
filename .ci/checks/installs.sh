#!/usr/bin/env bash
# Installs the wheel, the npm package and the Debian package from target/packages as users do, without Rust, and takes a lock with each.
# Tests in Python and JavaScript run against them, and the Python client is installed from a clone and from a git URL.
# .ci/checks/packages.sh tries all clients and platforms.
set -euo pipefail
cd "$(dirname "$0")/../.."
.ci/install/installs.sh
# In .ci/run, the check `dist` has made them.
[ -n "${PROGRAMS:-}" ] || .ci/lib/readme dist
. .ci/lib/programs.sh

packages=$(mktemp --directory)
trap 'rm -r "$packages"' EXIT
cp target/packages/ticketing_server-*.whl target/packages/ticketing-server-*.tgz "$packages"
# The clients' own package.sh would install their tools again.
python="$(realpath "${CI_TOOLS:-target/ci-tools}")/python/bin/python"
(cd clients/python && "$python" -m hatchling build --target wheel --directory "$packages")
(cd clients/javascript && npm pack --silent --pack-destination "$packages")

packaging/try/without-rust.sh "$packages" pip npm files
packaging/try/debian.sh target/packages
packaging/try/git.sh "$PROGRAMS" pip
