#!/usr/bin/env bash
# Lints and tests the handler of docs/src/busy-key.md, or measures it: .ci/checks/busy-key.sh [--benchmark]
# Also lints the refund job of docs/src/payments.md, which handbook.sh tests.
set -euo pipefail
cd "$(dirname "$0")/../.."

.ci/install/busy-key.sh
. .ci/lib/programs.sh
copied=$(mktemp --directory)
trap 'rm -rf "$copied"' EXIT
export PATH="${CI_TOOLS:-$PWD/target/ci-tools}/busy-key/bin:$PROGRAMS:$PATH"
export PYTHONPATH="$copied:$PWD/clients/python/src"
# Otherwise each process would compile FastAPI anew.
export PYTHONDONTWRITEBYTECODE='' PYTHONPYCACHEPREFIX="$copied/bytecode"

# block PAGE HEADING LANGUAGE: prints the code in that section of the page.
block() {
  sed -n "/^## $2\$/,/^## /p" "docs/src/$1.md" | sed -n "/^\`\`\`$3\$/,/^\`\`\`\$/{//!p}" | grep ''
}
{
  block busy-key 'The handler' python
  printf '\n\n'
  block busy-key 'Take the payment' python
  printf '\n\n'
  block busy-key 'Cancel an unpaid order' python
} >"$copied/sale.py"
block busy-key 'The handler' sql >"$copied/sale.sql"
mkdir "$copied/hall"
touch "$copied/hall/__init__.py"
block payments 'The refund job' python >"$copied/hall/refunds.py"

if [ "${1:-}" = --benchmark ]; then
  python tests/handbook/busy_key_benchmark.py
  exit
fi
sources=("$copied/sale.py" "$copied/hall/refunds.py" tests/handbook/busy_key*.py)
ruff check --no-cache --select ASYNC,B,E,F,I,N,PERF,RET,SIM,UP,W --line-length 100 --target-version py315 "${sources[@]}"
ruff format --no-cache --diff --line-length 100 --target-version py315 "${sources[@]}"
# The tests mostly wait, so the type checker runs beside them.
mypy --config-file tests/handbook/busy_key_mypy.ini "${sources[@]}" &
status=0
python tests/handbook/busy_key.py || status=$?
wait $!
exit "$status"
