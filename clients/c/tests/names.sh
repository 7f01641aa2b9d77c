#!/usr/bin/env bash
# Checks that every global name that a static library defines has our prefix: names.sh LIBRARY
set -euo pipefail

names="$(nm --extern-only --defined-only "${1:?usage: names.sh LIBRARY}" | awk 'NF == 3 { print $3 }')"
# Names that begin with two underscores belong to the compiler.
if grep --invert-match --extended-regexp '^(ticketing_|__)' <<<"$names"; then
  echo "$1 defines the names above without our prefix; make them static, or see cmake/internal-names.cmake" >&2
  exit 1
fi
