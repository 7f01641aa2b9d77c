#!/usr/bin/env bash
# Compiles a source file and runs it with the library that test.sh has built: run-program.sh FILE [RELEASE]
#
# With RELEASE, a commit of the repository in the current folder, the file is compiled with the library of that commit.
set -euo pipefail
source_file="${1:?usage: run-program.sh FILE [RELEASE]}"
client="$(cd "$(dirname "$0")/.." && pwd)"
# shellcheck source=/dev/null
. "$client/scripts/env.sh"
built="$client/tests/bin/Debug/netcoreapp3.1"
work="$(mktemp --directory)"
trap 'rm -rf "$work"' EXIT

libraries=("$DOTNET_ROOT"/shared/Microsoft.NETCore.App/*/*.dll)
compile=(dotnet "$DOTNET_ROOT"/sdk/*/Roslyn/bincore/csc.dll -nologo -noconfig -nullable:enable "${libraries[@]/#/-r:}")
[ -z "${COMPILER_PIPE:-}" ] || compile+=("-shared:$COMPILER_PIPE")

if [ $# = 1 ]; then
  cp "$built"/{Ticketing,Ticketing.DistributedLock,DistributedLock.Core}.dll "$work"
  compile+=(-r:"$work/Ticketing.DistributedLock.dll" -r:"$work/DistributedLock.Core.dll")
else
  git archive "$2" clients/csharp/src | tar --extract --directory="$work"
  "${compile[@]}" -target:library -refonly -warn:0 -out:"$work/Ticketing.dll" "$work"/clients/csharp/src/*.cs
  compile+=("-define:RELEASE_$2")
fi
"${compile[@]}" -warnaserror -r:"$work/Ticketing.dll" -out:"$work/Program.dll" "$source_file"
cp "$built/Ticketing.dll" "$work"
dotnet exec --runtimeconfig "$built/Ticketing.Tests.runtimeconfig.json" "$work/Program.dll"
