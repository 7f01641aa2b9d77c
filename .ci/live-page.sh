#!/usr/bin/env bash
# Tests the server's live page in a browser. With the argument `picture`, makes docs/src/images/live-page.png instead.
set -euo pipefail
cd "$(dirname "$0")/.."
task=${1:-test}

packages=()
for program in chromium npm; do
  command -v "$program" >/dev/null || packages+=("$program")
done
[ "$task" != picture ] || dpkg --status fonts-inter pngquant >/dev/null 2>&1 || packages+=(fonts-inter pngquant)
[ ${#packages[@]} = 0 ] || { apt-get update -qq && apt-get install -y -qq --no-install-recommends "${packages[@]}"; }

[ -n "${PROGRAMS:-}" ] || cargo build --locked --quiet --bin ticketing-server --bin ticketing
# The JavaScript client keeps the cluster busy.
[ -f clients/javascript/dist/cjs/package.json ] || (cd clients/javascript && npm ci --silent && npm run --silent build)
cd crates/server/tests/live-page
npm ci --silent
npm run --silent lint
npm run --silent "$task"
