#!/usr/bin/env bash
# Builds and tests the C# client, warnings denied. Checks its public API, and runs the last release's examples.
set -euo pipefail
cd "$(dirname "$0")/../.."
.ci/install/csharp.sh
# shellcheck source=/dev/null
. clients/csharp/scripts/env.sh
. .ci/lib/programs.sh
export PATH="$PROGRAMS:$PATH"

# The judge of the clients may be building in clients/csharp.
copy="$(mktemp --directory)"
# MSBuild and the compiler end before optimising their hot methods has paid for itself.
export DOTNET_TieredPGO=0 DOTNET_TC_CallCounting=0
# Starting the compiler takes longer than compiling, so all builds share one process.
export COMPILER_PIPE="ticketing-${copy##*/}"
dotnet "$(newest sdks)/Roslyn/bincore/VBCSCompiler.dll" "-pipename:$COMPILER_PIPE" &
compiler=$!
trap 'kill "$compiler" && wait "$compiler" || true; rm -rf "$copy"' EXIT
clients/scripts/copy.sh csharp "$copy"
client="$copy/clients/csharp"

"$client/scripts/test.sh"
IS_BUILT=1 "$client/scripts/public-api.sh"
# Each example runs in a process session of its own. There it would start another compiler server, and leave it behind.
COMPILER_PIPE='' clients/scripts/run_examples.py "$client" clients/csharp/distributed-lock/README.md
COMPILER_PIPE='' tests/compatibility/released_examples.py "$client" clients/csharp/{,distributed-lock/}README.md
