#!/usr/bin/env bash
# mdBook, and a checker of links.
set -euo pipefail
. "$(dirname "$0")/../lib/install.sh"

conda_forge book mdbook=0.5.2 lychee=0.23.0
