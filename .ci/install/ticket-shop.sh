#!/usr/bin/env bash
# The database of the ticket shop, its driver, and the linter.
set -euo pipefail
. "$(dirname "$0")/../lib/install.sh"

program npm npm
debian postgresql
pypi ticket-shop 'psycopg[binary]==3.3.10' ruff==0.14.0

# At its first start the shop installs the JavaScript client anew. That must not happen while other checks use the client.
cd "$(dirname "$0")/../.."
if [ ! -e examples/ticket-shop/node_modules ]; then
  PYTHONPATH=examples/ticket-shop python3 -B -c 'import run; run.prepare_worker()'
  .ci/install/javascript.sh
fi
