#!/usr/bin/env bash
# The tools and frameworks for the Python client's checks.
set -euo pipefail
. "$(dirname "$0")/../lib/install.sh"

program openssl openssl
debian redis-server
# Debian's uWSGI embeds Debian's Python. pyuwsgi is uWSGI as a module, so it runs in ours.
pypi python build==1.6.1 griffelib==2.5.0 hatchling==1.33.0 mypy==2.5.0 pytest==9.2.0 ruff==0.17.9 \
  apscheduler==3.11.4 celery==5.7.0 fastapi==0.172.0 freezegun==1.5.5 gevent==26.9.0 gunicorn==27.0.1 \
  prometheus-client==0.27.0 pyuwsgi==2.0.31 redis==8.2.1 sqlalchemy==2.1.11 time-machine==3.6.0 uvicorn==0.59.1 uvloop==0.24.0
# arq needs an older redis-py than the tests of Lock do.
pypi arq arq==0.28.0
ln --symbolic --force ../../arq/bin/arq "$CI_TOOLS/python/bin/arq"
