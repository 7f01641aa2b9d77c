#!/usr/bin/env bash
# Creates the npm packages of the client and of its adapter for node-cron: package.sh OUTDIR
. "$(dirname "$0")/../../scripts/package.sh"
need node npm
sources
npm ci --silent --prefer-offline
npm pack --silent --pack-destination "$out" >/dev/null
cd node-cron
npm ci --silent --prefer-offline
npm pack --silent --pack-destination "$out" >/dev/null
