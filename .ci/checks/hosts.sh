#!/usr/bin/env bash
# Installs the Debian package and the image on an emulated machine with a real systemd and Docker, and follows the handbook there:
# hosts.sh [FOLDER]. Without a folder of packages, it makes them. With SCENARIO=WORDS, it runs only the scenarios that have those
# words in their names, such as "systemd.md", "lost machine" or "real host".
set -euo pipefail
[ $# = 0 ] || packages=$(realpath --canonicalize-existing "$1")
cd "$(dirname "$0")/../.."

.ci/install/hosts.sh
[ $# != 0 ] || .ci/lib/readme dist
PACKAGES="${packages:-$PWD/target/packages}" HOST_TOOLS="${CI_TOOLS:-$PWD/target/ci-tools}/hosts" \
  node tests/hosts/hosts.test.cjs
