#!/usr/bin/env bash
# Builds the NuGet packages: package.sh OUTDIR
. "$(dirname "$0")/../../scripts/package.sh"
. "$client/scripts/env.sh"
sources
values=(-p:Client="$(project client)" -p:Version="$(project version)" -p:Authors="$(project authors)" -p:Repository="$(project repository)")
for part in src aspnetcore distributed-lock; do
  dotnet pack "${BUILD_FLAGS[@]}" "${values[@]}" --configuration Release --output "$out" "$part" >&2
done
