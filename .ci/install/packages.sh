#!/usr/bin/env bash
# What makes the packages of a release, and what installs them.
set -euo pipefail
. "$(dirname "$0")/../lib/install.sh"

debian file fish libssl-dev lintian man-db pkg-config python3-venv skopeo sudo systemd unzip zsh
"$(dirname "$0")/csharp.sh"
"$(dirname "$0")/java.sh"
"$(dirname "$0")/ruby.sh"
"$(dirname "$0")/rust.sh"
"$(dirname "$0")/platforms.sh"
"$(dirname "$0")/windows.sh"
(cd "$(dirname "$0")/../.." && rustup target add x86_64-apple-darwin)

pypi wheels twine==7.0.0 wheel==0.48.0
conda_forge gradle gradle=9.3.1

# npm_programs FOLDER PACKAGE...: installs packages of npm below CI_TOOLS.
npm_programs() {
  local folder="$CI_TOOLS/$1"
  shift
  is_complete "$folder" "$@" && return
  npm install --global --silent --prefix "$folder" "$@"
  echo "$*" >"$folder/complete"
}
# The newest versions, which are the strictest about git URLs and scripts.
npm_programs node/managers npm@12.2.3 pnpm@12.31.0
# It needs another command for a git URL.
npm_programs pnpm10 pnpm@10.34.11
