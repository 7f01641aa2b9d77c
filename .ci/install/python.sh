#!/usr/bin/env bash
# The tools and frameworks for the Python client's checks.
set -euo pipefail
. "$(dirname "$0")/../lib/install.sh"

program openssl openssl
# The README's example for metrics gets an environment of its own.
python3 -c 'import ensurepip' 2>/dev/null || debian python3-venv
debian redis-server uwsgi-core uwsgi-plugin-python3
pypi python build==1.3.0 griffelib==2.4.1 hatchling==1.27.0 mypy==1.18.2 pytest==8.4.2 ruff==0.14.0 \
  apscheduler==3.11.4 celery==5.7.0 fastapi==0.168.3 freezegun==1.5.5 gevent==26.9.0 gunicorn==27.0.1 \
  prometheus-client==0.27.0 redis==8.2.1 sqlalchemy==2.1.10 time-machine==3.6.0 uvicorn==0.58.0 uvloop==0.24.0
# arq needs an older redis-py than the tests of Lock do.
pypi arq arq==0.28.0
ln --symbolic --force ../../arq/bin/arq "$CI_TOOLS/python/bin/arq"
