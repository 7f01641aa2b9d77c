#!/usr/bin/env bash
# Builds the NuGet packages: package.sh OUTDIR
. "$(dirname "$0")/../../scripts/package.sh"
. "$client/scripts/env.sh"
sources
values=(-p:Client="$(project client)" -p:Version="$(project version)" -p:Authors="$(project authors)" -p:Repository="$(project repository)")
pack() { dotnet pack "${BUILD_FLAGS[@]}" "${values[@]}" --configuration Release --output "$out" "$@" >&2; }
pack src
pack distributed-lock
pack aspnetcore
