#!/usr/bin/env bash
# What makes the packages of a release, and what installs them.
set -euo pipefail
. "$(dirname "$0")/../lib/install.sh"

debian cmake fish libssl-dev lintian man-db pkg-config python3-venv ruby skopeo systemd umoci unzip zsh
"$(dirname "$0")/rust.sh"
