#!/usr/bin/env bash
# Compiles a source file and runs it with the library that test.sh has built: run-program.sh FILE
#
# BUILT_PROGRAM names another program than the tests, whose libraries to use.
set -euo pipefail
source_file="${1:?usage: run-program.sh FILE}"
client="$(cd "$(dirname "$0")/.." && pwd)"
# shellcheck source=/dev/null
. "$client/scripts/env.sh"
program="$client/${BUILT_PROGRAM:-tests/bin/Debug/net10.0/Ticketing.Tests}"
built="${program%/*}"
work="$(mktemp --directory)"
trap 'rm -rf "$work"' EXIT

libraries=("$(newest runtimes)"/*.dll)
compile=(dotnet "$(newest sdks)/Roslyn/bincore/csc.dll" -nologo -noconfig -nullable:enable "${libraries[@]/#/-r:}")
[ -z "${COMPILER_PIPE:-}" ] || compile+=("-shared:$COMPILER_PIPE")

cp "$built"/*.dll "$work"
rm "$work/${program##*/}.dll"
libraries=("$work"/*.dll)
# The implicit usings of `dotnet new console`.
printf 'global using %s;\n' System{,.Collections.Generic,.IO,.Linq,.Net.Http,.Threading,.Threading.Tasks} >"$work/Usings.cs"
"${compile[@]}" -warnaserror "${libraries[@]/#/-r:}" -out:"$work/Program.dll" "$work/Usings.cs" "$source_file"
dotnet exec --runtimeconfig "$program.runtimeconfig.json" "$work/Program.dll"
