#!/usr/bin/env bash
# Installs the tools and builds the client. It changes nothing that is current, because other checks may be using it.
set -euo pipefail
cd "$(dirname "$0")/.."

if ! cmp -s package-lock.json node_modules/.installed-lock.json; then
  npm ci --loglevel=error
  cp package-lock.json node_modules/.installed-lock.json
fi
node scripts/build.mjs
