#!/usr/bin/env bash
# Runs the README's example for metrics, and checks that it measures a lock: readme_metrics.sh FILE
set -eu
python=python3
if ! python3 -c 'import prometheus_client' 2>/dev/null; then
  python3 -m venv venv
  venv/bin/pip install --quiet --disable-pip-version-check prometheus-client==0.27.0
  python=venv/bin/python
fi
cat >>"$1" <<PYTHON

from prometheus_client import REGISTRY

with broker, broker.acquire("order-1234", wait=5, lease=30):
    pass
for name in ("lock_wait_seconds", "lock_held_seconds"):
    assert REGISTRY.get_sample_value(name + "_count") == 1, name
PYTHON
PYTHONPATH="$CLIENT/src" "$python" "$1"
