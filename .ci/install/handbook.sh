#!/usr/bin/env bash
# The databases of the fencing guide, and what the commands of the handbook need.
set -euo pipefail
. "$(dirname "$0")/../lib/install.sh"

debian curl haproxy iproute2 jq mariadb-server openssl postgresql
conda_forge minio minio-server=2025.01.20.14.49.07
pypi handbook django==6.1.4 'moto[dynamodb]==5.2.7' 'psycopg[binary]==3.3.11' pymysql==1.2.4 sqlalchemy==2.1.11
