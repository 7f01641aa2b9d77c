#!/usr/bin/env bash
# Tests the alert rules, the dashboard and their pages of the handbook, with a real Prometheus.
set -euo pipefail
cd "$(dirname "$0")/../.."

.ci/install/monitoring.sh
. .ci/lib/programs.sh
PATH="${CI_TOOLS:-$PWD/target/ci-tools}/prometheus/usr/bin:$PROGRAMS:$PATH"

promtool check rules --lint-fatal packaging/monitoring/alerts.yml
promtool test rules packaging/monitoring/alerts.test.yml
PYTHONPATH=clients/python/src python3 -B tests/handbook/monitoring.py
