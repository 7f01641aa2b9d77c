# Source this file to build with the .NET SDK on the PATH, or else with the one that .ci/install/csharp.sh has installed.
CI_TOOLS="${CI_TOOLS:-$(cd "$(dirname "${BASH_SOURCE[0]}")/../../.." && pwd)/target/ci-tools}"
export CI_TOOLS PATH="$PATH:$CI_TOOLS/bin"
command -v dotnet >/dev/null || { echo "dotnet is missing; install the .NET SDK 10, or run .ci/install/csharp.sh" >&2; exit 77; }
export DOTNET_ROLL_FORWARD=Major DOTNET_SYSTEM_GLOBALIZATION_INVARIANT=1 DOTNET_NOLOGO=1 DOTNET_CLI_TELEMETRY_OPTOUT=1
export DOTNET_CLI_WORKLOAD_UPDATE_NOTIFY_DISABLE=1 DOTNET_GENERATE_ASPNET_CERTIFICATE=false DOTNET_ADD_GLOBAL_TOOLS_TO_PATH=false
# Starts no build server.
BUILD_FLAGS=(-nodeReuse:false -maxCpuCount:1 -p:UseSharedCompilation=false -v:quiet -nologo)
# The builds of this repository need no NuGet server: see the project in distributed-lock/interfaces.
BUILD_FLAGS+=(-p:WithoutNuGet=true -p:NuGetAudit=false)
# Builds share the compiler server with this name, if the caller has started one.
[ -z "${COMPILER_PIPE:-}" ] || BUILD_FLAGS+=(-p:UseSharedCompilation=true -p:SharedCompilationId="$COMPILER_PIPE")

# newest sdks|runtimes: prints the folder of the newest SDK, or of the newest .NET runtime.
newest() {
  dotnet "--list-$1" | sed -nE 's|^(Microsoft\.NETCore\.App )?([0-9][^ ]*) \[(.*)\]$|\3/\2|p' | tail -n 1
}
