#!/usr/bin/env bash
# Prometheus. The package is only unpacked, because installing it would start a service.
set -euo pipefail
. "$(dirname "$0")/../lib/install.sh"

program openssl openssl
folder="$CI_TOOLS/prometheus"
is_complete "$folder" prometheus && exit
rm -rf "$folder"
mkdir "$folder"
cd "$folder"
apt-get update -qq
apt-get download -qq prometheus
dpkg-deb --extract prometheus_*.deb .
rm prometheus_*.deb
echo prometheus >complete
