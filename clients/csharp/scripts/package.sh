#!/usr/bin/env bash
# Builds the NuGet packages: package.sh OUTDIR
# The one for ASP.NET Core needs reference packs from a NuGet server, so it is built only with WITH_NUGET=1.
. "$(dirname "$0")/../../scripts/package.sh"
. "$client/scripts/env.sh"
sources
values=(-p:Client="$(project client)" -p:Version="$(project version)" -p:Authors="$(project authors)" -p:Repository="$(project repository)")
pack() { dotnet pack "${BUILD_FLAGS[@]}" "${values[@]}" --configuration Release --output "$out" "$@" >&2; }
pack src
pack distributed-lock
if [ "${WITH_NUGET:-}" = 1 ]; then
  pack aspnetcore -p:WithoutNuGet=false
else
  echo "left out $(project client)-aspnetcore, because packing it needs a NuGet server; set WITH_NUGET=1 for a release" >&2
fi
