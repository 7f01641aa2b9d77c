#!/usr/bin/env bash
# The database of the ticket shop, its driver, and the linter.
set -euo pipefail
. "$(dirname "$0")/../lib/install.sh"

program npm npm
debian postgresql
# The tutorial runs pip, which must not be that of the machine.
pypi ticket-shop pip==23.2.1 'psycopg[binary]==3.3.10' ruff==0.14.0

# Otherwise the shop would install the JavaScript client anew at its first start, while other checks use it.
cd "$(dirname "$0")/../../examples/ticket-shop"
if [ ! -e node_modules ]; then
  ../../.ci/install/javascript.sh
  npm install --silent --no-package-lock
fi
