#!/usr/bin/env bash
# Builds, lints and tests the JavaScript client, and checks that released programs still work with it.
set -euo pipefail
cd "$(dirname "$0")/../.."
. .ci/lib/programs.sh
# The test helper looks for the server there.
export PATH="$PROGRAMS:$PATH"
cd clients/javascript
../../.ci/install/javascript.sh

npm run --silent lint
scripts/public-api.sh
npm test
npm --prefix frameworks test
../scripts/run_examples.py . adapters/README.md node-cron/README.md
../../tests/compatibility/released_examples.py . README.md adapters/README.md node-cron/README.md
