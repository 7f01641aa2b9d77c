#!/usr/bin/env bash
# The database of the ticket shop, its driver, and the linter.
set -euo pipefail
. "$(dirname "$0")/../lib/install.sh"

program npm npm
debian postgresql
pypi ticket-shop 'psycopg[binary]==3.3.10' ruff==0.14.0
