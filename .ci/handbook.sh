#!/usr/bin/env bash
# Runs every command and code block of the README and the handbook. Those of the tutorial are in ticket-shop.sh.
set -euo pipefail
cd "$(dirname "$0")/.."

packages="curl iproute2 mariadb-server openssl postgresql python3-venv"
dpkg -s $packages >/dev/null 2>&1 || { apt-get update -qq && apt-get install -y -qq --no-install-recommends $packages; }
tools="${CI_TOOLS:-$PWD/target/ci-tools}"
[ -x "$tools/handbook/bin/moto_server" ] || {
  python3 -m venv "$tools/handbook"
  "$tools/handbook/bin/pip" install --quiet 'moto[dynamodb]==5.2.7' 'psycopg[binary]==3.3.10' pymysql==1.2.4
}

"$tools/handbook/bin/python" conformance/documents/fencing.py
# Where go.sh installs Go.
PATH="$tools/go/bin:$PATH" cargo xtask docs --run
