#!/usr/bin/env bash
# What the handler of docs/src/busy-key.md runs on, the linter and the type checker.
set -euo pipefail
. "$(dirname "$0")/../lib/install.sh"

debian postgresql
pypi busy-key asyncpg==0.32.0 asyncpg-stubs==0.32.0 fastapi==0.168.3 mypy==1.18.2 'psycopg[binary]==3.3.10' ruff==0.14.0 uvicorn==0.58.0
