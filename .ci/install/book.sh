#!/usr/bin/env bash
# mdBook, a checker of links, and Node.js to run the search of the built book.
set -euo pipefail
. "$(dirname "$0")/../lib/install.sh"

conda_forge book mdbook=0.5.2 lychee=0.23.0
conda_forge book-node nodejs=26
