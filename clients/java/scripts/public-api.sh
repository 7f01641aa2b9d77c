#!/usr/bin/env bash
# Compares the public API of the published modules with public-api.txt: public-api.sh [--add]
# IS_BUILT says that the caller has compiled them.
set -euo pipefail
cd "$(dirname "$0")/.."
[ -n "${IS_BUILT:-}" ] || mvn --quiet --batch-mode --no-transfer-progress --projects junit,kotlin,shedlock,spring-integration --also-make compile

folders=({client,junit,kotlin,shedlock,spring-integration}/target/classes)
javap=(xargs -0 javap -J-XX:TieredStopAtLevel=1)
entries=$(find "${folders[@]}" -name '*.class' -not -path '*/ticketing/internal/*' -print0 | "${javap[@]}" -protected -constants -c -l | awk -f scripts/public-api.awk)

# A further subclass of a sealed type breaks the programs that handle them all. Only `javap -v` names them.
sealed=$(grep --recursive --files-with-matches --null PermittedSubclasses "${folders[@]}" | "${javap[@]}" -v | awk '
  /^  flags:/ { is_public = /ACC_PUBLIC/ }
  /^  this_class:/ { type = $NF }
  /^[^ ]/ { is_permitted = /^PermittedSubclasses:/; next }
  is_public && is_permitted { print type, $1 }' | tr / . | LC_ALL=C sort | awk '
  { subclasses[$1] = subclasses[$1] ", " $2 }
  END { for (type in subclasses) print type ": exactly {" substr(subclasses[type], 3) "}" }')
printf '%s\n' "$entries" "$sealed" | grep -vF ticketing.internal | ../scripts/compare-api.sh public-api.txt clients/java/scripts/public-api.sh "$@"
