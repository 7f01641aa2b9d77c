# Source this file to use the .NET SDK of scripts/toolchain.sh.
DOTNET_ROOT="$("$(dirname "${BASH_SOURCE[0]}")/toolchain.sh")" || exit $?
export DOTNET_ROOT DOTNET_ROLL_FORWARD=Major DOTNET_MULTILEVEL_LOOKUP=0 DOTNET_CLI_TELEMETRY_OPTOUT=1
export DOTNET_SKIP_FIRST_TIME_EXPERIENCE=1 DOTNET_SYSTEM_GLOBALIZATION_INVARIANT=1 DOTNET_NOLOGO=1
export PATH="$DOTNET_ROOT:$PATH"
# Starts no build server.
BUILD_FLAGS=(-nodeReuse:false -p:UseSharedCompilation=false -v:quiet -nologo)
# The builds of this repository reach no NuGet server: see distributed-lock/interfaces.
BUILD_FLAGS+=(-p:WithoutNuGet=true)
# Builds share the compiler server with this name, if the caller has started one.
[ -z "${COMPILER_PIPE:-}" ] || BUILD_FLAGS+=(-p:UseSharedCompilation=true -p:SharedCompilationId="$COMPILER_PIPE")
