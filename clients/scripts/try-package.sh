# Sourced by every client's try-package.sh DIR, which installs the package from DIR in an empty project and runs the
# README's program against the server at 127.0.0.1:$TICKETING_PORT. `cargo xtask conformance packages DIR` runs them all.
# Sets root, client, packages and version, and changes to an empty folder that is removed at the end.
set -euo pipefail
root="$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)"
client="$(cd "$(dirname "$0")/.." && pwd)"
packages="$(cd "${1:?usage: try-package.sh DIR}" && pwd)"
version="$(sed -n 's/^version = "\(.*\)"$/\1/p' "$root/packaging/project.toml")"
: "${TICKETING_PORT:?must be the port of a running server on 127.0.0.1}"
export TICKETING_URL="ticketing://127.0.0.1:$TICKETING_PORT"
work="$(mktemp -d)"
trap 'rm -rf "$work"' EXIT
cd "$work"

# program FILE [FOLDER]: writes the program FILE of the client's README into FOLDER.
program() {
  local file="${2:-.}/$1"
  mkdir -p "$(dirname "$file")"
  "${CONFORMANCE_PROGRAM:-$root/target/debug/ticketing-conformance}" program "$client/README.md" "$1" >"$file"
}
