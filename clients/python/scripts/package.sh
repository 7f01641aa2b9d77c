#!/usr/bin/env bash
# Creates the wheel and the source distribution: package.sh OUTDIR
. "$(dirname "$0")/../../scripts/package.sh"
need python3
python3 -m venv "$work/venv" || { echo "python3's venv is missing; install it" >&2; exit 77; }
"$work/venv/bin/pip" install --quiet --disable-pip-version-check build==1.6.1 hatchling==1.33.0
sources
"$work/venv/bin/python" -m build --no-isolation --outdir "$out" >/dev/null
