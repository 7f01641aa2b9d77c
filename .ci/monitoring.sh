#!/usr/bin/env bash
# Tests the alert rules, the dashboard and their pages of the handbook, with a real Prometheus.
set -euo pipefail
cd "$(dirname "$0")/.."

command -v openssl >/dev/null && command -v python3 >/dev/null ||
  { apt-get update -qq && apt-get install -y -qq openssl python3; }
prometheus="${CI_TOOLS:-$PWD/target/ci-tools}/prometheus"
# The package is only unpacked, because installing it would start a service.
[ -x "$prometheus/usr/bin/promtool" ] || (
  mkdir -p "$prometheus"
  cd "$prometheus"
  apt-get update -qq
  apt-get download -qq prometheus
  dpkg-deb --extract prometheus_*.deb .
  rm prometheus_*.deb
)
server="${CONFORMANCE_SERVER:-$(realpath -m "${CARGO_TARGET_DIR:-target}")/debug/ticketing-server}"
[ -n "${CONFORMANCE_SERVER:-}" ] || cargo build --locked --quiet --package ticketing-server
PATH="$prometheus/usr/bin:$(dirname "$server"):$PATH"

promtool check rules --lint-fatal packaging/monitoring/alerts.yml
promtool test rules packaging/monitoring/alerts.test.yml
PYTHONPATH=clients/python/src python3 -B conformance/documents/monitoring.py
