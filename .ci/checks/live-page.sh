#!/usr/bin/env bash
# Tests the server's live page in a browser. With the argument `picture`, makes docs/src/images/live-page.png instead.
set -euo pipefail
cd "$(dirname "$0")/../.."
task=${1:-test}

.ci/install/live-page.sh
. .ci/lib/install.sh
[ "$task" != picture ] || debian fonts-inter pngquant

. .ci/lib/programs.sh
# The JavaScript client keeps the cluster busy.
.ci/install/javascript.sh
cd crates/server/tests/live-page
npm ci --silent
npm run --silent lint
npm run --silent "$task"
