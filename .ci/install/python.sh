#!/usr/bin/env bash
# Installs the tools and frameworks for the Python client's checks, in an environment of their own.
set -euo pipefail
venv="${CI_TOOLS:-$(cd "$(dirname "$0")/../.." && pwd)/target/ci-tools}/python"
packages=(
  build==1.3.0 griffelib==2.4.1 hatchling==1.27.0 mypy==1.18.2 pytest==8.4.2 ruff==0.14.0
  celery==5.7.0 fastapi==0.168.3 gevent==26.9.0 gunicorn==27.0.1 prometheus-client==0.27.0 uvicorn==0.58.0 uvloop==0.24.0
)

if ! command -v openssl >/dev/null || ! python3 -c 'import ensurepip' 2>/dev/null; then
  apt-get update -qq
  apt-get install -y -qq openssl python3 python3-venv
fi
if [ "$(cat "$venv/installed" 2>/dev/null)" != "${packages[*]}" ]; then
  python3 -m venv "$venv"
  # The checks import only a small part of these modules.
  "$venv/bin/pip" install --quiet --disable-pip-version-check --no-compile "${packages[@]}"
  echo "${packages[*]}" >"$venv/installed"
fi
