#!/usr/bin/env bash
# Builds ES modules in dist/esm and CommonJS modules in dist/cjs, with the client's compiler.
set -euo pipefail
cd "$(dirname "$0")"

rm -rf dist
../node_modules/.bin/tsc
# The first run has checked the types.
../node_modules/.bin/tsc --noCheck --module commonjs --moduleResolution bundler --outDir dist/cjs
echo '{ "type": "commonjs" }' >dist/cjs/package.json
cp ../../../LICENSE-* .
