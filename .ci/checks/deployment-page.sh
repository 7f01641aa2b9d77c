#!/usr/bin/env bash
# Tests the form of the deployment page: the texts that it writes, and the page in a browser.
set -euo pipefail
cd "$(dirname "$0")/../.."

.ci/install/deployment-page.sh
. .ci/lib/programs.sh
export PATH="${CI_TOOLS:-$PWD/target/ci-tools}/kubernetes-schemas/bin:$PATH"

cd docs/deployment-form/test
npm ci --silent
npm run --silent lint
npm test
