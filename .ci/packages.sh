#!/usr/bin/env bash
# Makes everything that a release publishes, and installs each artefact as a user would. The programs are built with the
# profile `dev`: the optimisation of a release takes minutes, and these tests do not need it.
set -euo pipefail
cd "$(dirname "$0")/.."

.ci/install/packages.sh

.ci/lib/xtask dist --profile dev
for artefact in archive debian image; do
  "packaging/try/$artefact.sh" target/packages
done
# The clients are tried with the server from the packages.
export CONFORMANCE_SERVER="$PWD/target/x86_64-unknown-linux-musl/debug/ticketing-server"
.ci/lib/xtask conformance --packages target/packages
