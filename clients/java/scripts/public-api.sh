#!/usr/bin/env bash
# Compares the public API of the published modules with public-api.txt: public-api.sh [--add]
# IS_BUILT says that the caller has compiled them.
set -euo pipefail
cd "$(dirname "$0")/.."
[ -n "${IS_BUILT:-}" ] || mvn --quiet --batch-mode --no-transfer-progress --projects junit,kotlin,shedlock,spring-integration --also-make compile

find {client,junit,kotlin,shedlock,spring-integration}/target/classes -name '*.class' -print0 |
  xargs -0 javap -J-XX:TieredStopAtLevel=1 -protected -constants -l |
  awk -f scripts/public-api.awk |
  ../scripts/compare-api.sh public-api.txt clients/java/scripts/public-api.sh "$@"
