#!/usr/bin/env bash
# Creates the npm package of the client: package.sh OUTDIR
. "$(dirname "$0")/../../scripts/package.sh"
need node npm
sources
npm ci --silent --prefer-offline
npm pack --silent --pack-destination "$out" >/dev/null
