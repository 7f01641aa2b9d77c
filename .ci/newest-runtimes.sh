#!/usr/bin/env bash
# Runs the table of certificates with the newest Python, Node.js, Ruby and OpenJDK of conda-forge, whose rules for TLS change between
# versions. They are not pinned, so that a new one shows here first. Arguments go to the conformance tests.
set -euo pipefail
cd "$(dirname "$0")/.."
. .ci/lib/install.sh

table() {
  cargo xtask conformance --language python --language python-blocking --language javascript --language ruby --language java \
    --require-all --scenario tls/table "$@"
}

newest=
# Each has a folder of its own, so that none holds another back.
for runtime in python:python3 nodejs:node ruby:ruby openjdk:java; do
  folder="newest/${runtime%:*}"
  rm -rf "${CI_TOOLS:?}/$folder"
  conda_forge "$folder" "${runtime%:*}"
  "$CI_TOOLS/$folder/bin/${runtime#*:}" --version
  newest+="$CI_TOOLS/$folder/bin:"
done

# The usual toolchains build the drivers.
table "$@"
export PATH="$newest$PATH"
table --no-build "$@"
table names --no-build "$@"
