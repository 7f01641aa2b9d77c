#!/usr/bin/env bash
# Installs the wheel and the source distribution in new environments, and runs the examples: try-package.sh DIR
. "$(dirname "$0")/../../scripts/try-package.sh"
program example.py
program example_asyncio.py
client="$client/adapters" program lock.py
client="$client/adapters" program job.py
for package in "ticketing_client-$version-py3-none-any.whl" "ticketing_client-$version.tar.gz"; do
  python3 -m venv --clear venv
  venv/bin/pip install --quiet --disable-pip-version-check "$packages/$package"
  venv/bin/python example.py
  venv/bin/python example_asyncio.py
  venv/bin/python lock.py
  # The run of the package before may still keep its minimum.
  sed "s/daily report/$package/" job.py | venv/bin/python - | grep 'fencing token'
done
