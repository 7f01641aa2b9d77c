#!/usr/bin/env bash
# cargo-deny as a prebuilt program, because building it takes minutes.
set -euo pipefail
. "$(dirname "$0")/../lib/install.sh"

conda_forge cargo-deny cargo-deny=0.19.0
ln -sf "$CI_TOOLS/cargo-deny/bin/cargo-deny" "$CI_TOOLS/bin/cargo-deny"
