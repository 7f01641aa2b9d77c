#!/usr/bin/env bash
# Installs the JavaScript client's tools and builds it. Several checks use this build side by side.
set -euo pipefail
cd "$(dirname "$0")/../../clients/javascript"

if ! hash npm 2>/dev/null; then
  apt-get update -qq
  apt-get install -y -qq nodejs npm
fi
if ! hash openssl 2>/dev/null; then
  apt-get update -qq
  apt-get install -y -qq openssl
fi
scripts/prepare.sh
