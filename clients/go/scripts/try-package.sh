#!/usr/bin/env bash
# Serves the zip files of the client and of its adapter like a module proxy, and uses each in an empty project:
# try-package.sh DIR
. "$(dirname "$0")/../../scripts/try-package.sh"
program main.go
module="$(sed -n 's/^module //p' "$client/go.mod")"

# serve MODULE NAME: adds the zip file whose name begins with NAME.
serve() {
  # Module proxies escape a capital letter as `!` and the lowercase letter.
  local served zip="$packages/$2-$version.zip"
  served="$work/proxy/$(sed 's/[A-Z]/!\l&/g' <<<"$1")/@v"
  mkdir -p "$served"
  cp "$zip" "$served/v$version.zip"
  python3 -c 'import sys, zipfile; sys.stdout.buffer.write(zipfile.ZipFile(sys.argv[1]).read(sys.argv[2]))' \
    "$zip" "$1@v$version/go.mod" >"$served/v$version.mod"
  echo "{\"Version\":\"v$version\"}" >"$served/v$version.info"
  echo "v$version" >"$served/list"
}
serve "$module" ticketing-client-go
serve "$module/gocron" ticketing-client-go-gocron

# The usual cache serves gocron itself.
go -C "$client/gocron" mod download
usual="$(go env GOMODCACHE)/cache/download"
export GOPROXY="file://$work/proxy,file://$usual" GOSUMDB=off GOMODCACHE="$work/modules" GOFLAGS=-modcacherw
go mod init example 2>/dev/null
go get "$module@latest" 2>/dev/null
go run .

client="$client/gocron" program main.go adapter
cd adapter
go mod init example 2>/dev/null
go get "$module/gocron@latest" 2>/dev/null
go build -mod=mod
"${CONFORMANCE_SERVER:-$root/target/debug/ticketing-server}" dev --long-holds -- ./example | grep 'fencing token [1-9]' >&2
