#!/usr/bin/env bash
# Does what the tutorial says, on SQLite and PostgreSQL, on one lock server and on a cluster.
set -euo pipefail
cd "$(dirname "$0")/../.."

.ci/install/ticket-shop.sh
. .ci/lib/programs.sh
export PATH="${CI_TOOLS:-$PWD/target/ci-tools}/ticket-shop/bin:$PROGRAMS:$PATH"

ruff check --select B,E,F,I,N,PERF,RET,SIM,UP,W --ignore N815 --line-length 100 --target-version py315 \
  --config 'src = ["examples/ticket-shop"]' examples tests/handbook tests/platforms conformance/tests
ruff format --check --line-length 100 --target-version py315 examples tests/handbook tests/platforms conformance/tests
PYTHONPATH=clients/python/src ticketing-server dev -- python3 -B tests/handbook/refunds.py
python3 -B tests/handbook/buyer_retries.py
python3 tests/handbook/tutorial.py
