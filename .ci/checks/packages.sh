#!/usr/bin/env bash
# Makes everything that a release publishes, and installs each artefact as a user would. `--made` tries the packages
# that are in target/packages instead.
set -euo pipefail
cd "$(dirname "$0")/../.."

.ci/install/packages.sh
tools="$(realpath "${CI_TOOLS:-target/ci-tools}")"
# Ruby is there, and the release workflow runs this script without .ci/nightly.
PATH="$tools/bin:$PATH"

[ "${1:-}" = --made ] || .ci/lib/xtask dist
for artefact in archive debian image; do
  "packaging/try/$artefact.sh" target/packages
done
# The clients are tried with the server from the packages.
programs=$(mktemp --directory)
trap 'rm -r "$programs"' EXIT
tar --extract --gzip --file target/packages/ticketing-*-x86_64-linux.tar.gz --directory "$programs" --strip-components=2 --wildcards '*/bin/*'
export CONFORMANCE_SERVER="$programs/ticketing-server"
.ci/lib/xtask conformance packages target/packages

# First with the machine's Node.js and npm, then with the newest.
packaging/try/without-rust.sh target/packages npm_ci_platforms
packaging/try/git.sh "$programs" npm
PATH="$tools/node/managers/bin:$PATH:$tools/wheels/bin:$tools/gradle/bin"
packaging/try/without-rust.sh target/packages
packaging/try/git.sh "$programs"
