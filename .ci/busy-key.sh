#!/usr/bin/env bash
# Lints and tests the handler of docs/src/busy-key.md, or measures it: .ci/busy-key.sh [--benchmark]
set -euo pipefail
cd "$(dirname "$0")/.."

.ci/install/busy-key.sh
. .ci/lib/programs.sh
copied=$(mktemp --directory)
trap 'rm -rf "$copied"' EXIT
export PATH="${CI_TOOLS:-$PWD/target/ci-tools}/busy-key/bin:$PROGRAMS:$PATH"
export PYTHONPATH="$copied:$PWD/clients/python/src"
# Otherwise each process would compile FastAPI anew.
export PYTHONDONTWRITEBYTECODE='' PYTHONPYCACHEPREFIX="$copied/bytecode"

# block LANGUAGE: prints the page's code in that language.
block() {
  sed -n "/^\`\`\`$1\$/,/^\`\`\`\$/{//!p}" docs/src/busy-key.md
}
block python >"$copied/sale.py"
block sql >"$copied/sale.sql"

if [ "${1:-}" = --benchmark ]; then
  python conformance/documents/busy_key_benchmark.py
  exit
fi
sources=("$copied/sale.py" conformance/documents/busy_key*.py)
ruff check --no-cache --select ASYNC,B,E,F,I,N,PERF,RET,SIM,UP,W --line-length 100 --target-version py311 "${sources[@]}"
ruff format --no-cache --diff --line-length 100 "${sources[@]}"
# The tests mostly wait, so the type checker runs beside them.
mypy --config-file conformance/documents/busy_key_mypy.ini "${sources[@]}" &
status=0
python conformance/documents/busy_key.py || status=$?
wait $!
exit "$status"
