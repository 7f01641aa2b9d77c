#!/usr/bin/env bash
# The database of the ticket shop, its driver, and the linter.
set -euo pipefail
. "$(dirname "$0")/../lib/install.sh"

debian postgresql
# The tutorial runs pip, which must not be that of the machine.
pypi ticket-shop pip==26.3.1 'psycopg[binary]==3.3.11' ruff==0.17.9

# Otherwise the shop would install the JavaScript client anew at its first start, while other checks use it.
cd "$(dirname "$0")/../../examples/ticket-shop"
if [ ! -e node_modules ]; then
  ../../.ci/install/javascript.sh
  npm install --silent --no-package-lock
fi
