#!/usr/bin/env bash
# Builds the zip files of the module and of its adapter for gocron, for module proxies: package.sh OUTDIR
. "$(dirname "$0")/../../scripts/package.sh"
need go
sources
version="$(project version)"
go -C scripts run . "$(project go_module)" "v$version" "$PWD" "$out/ticketing-client-go-$version.zip"
# Only the main module's replacements count, so the adapter's users need a version of the client that a proxy has.
go -C gocron mod edit -dropreplace "$(project go_module)" -require "$(project go_module)@v$version"
cp LICENSE-* gocron
go -C scripts run . "$(project go_module)/gocron" "v$version" "$PWD/gocron" "$out/ticketing-client-go-gocron-$version.zip"
