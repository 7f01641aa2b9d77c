#!/usr/bin/env bash
# What the handler of docs/src/busy-key.md runs on, the linter and the type checker.
set -euo pipefail
. "$(dirname "$0")/../lib/install.sh"

debian postgresql
pypi busy-key asyncpg==0.32.0 asyncpg-stubs==0.32.0 fastapi==0.172.0 mypy==2.5.0 'psycopg[binary]==3.3.11' ruff==0.17.9 uvicorn==0.59.1
