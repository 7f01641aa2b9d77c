#!/usr/bin/env bash
# What makes the packages of a release, and what installs them.
set -euo pipefail
. "$(dirname "$0")/../lib/install.sh"

debian cmake file fish libssl-dev lintian man-db pkg-config python3-venv ruby skopeo systemd umoci unzip zsh
"$(dirname "$0")/rust.sh"
"$(dirname "$0")/platforms.sh"
"$(dirname "$0")/windows.sh"
(cd "$(dirname "$0")/../.." && rustup target add x86_64-apple-darwin)

pypi wheels twine==7.0.0 wheel==0.48.0
conda_forge gradle gradle=9.3.1
# The newest versions, which are the strictest about git URLs and scripts.
conda_forge node nodejs=24.16.0
managers=(npm@12.2.3 pnpm@12.30.1)
if ! is_complete "$CI_TOOLS/node/managers" "${managers[@]}"; then
  PATH="$CI_TOOLS/node/bin:$PATH" npm install --global --silent --prefix "$CI_TOOLS/node/managers" "${managers[@]}"
  echo "${managers[*]}" >"$CI_TOOLS/node/managers/complete"
fi
