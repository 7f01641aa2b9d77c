#!/usr/bin/env bash
# Runs the commands that the README shows first, word for word: readme.sh install|test. Nothing but Rust is needed.
# With `install`, the oldest Rust that the README promises installs the programs, the server starts, and the command line holds a lock.
set -euo pipefail
cd "$(dirname "$0")/../.."
# The build must not ask for a compiler of protocol buffers.
export PROTOC=false
case ${1:-} in
  install) ;;
  test)
    test=$(grep --only-matching --max-count=1 'cargo [a-z ]*test\b' README.md)
    echo "\$ $test"
    exec bash -c "$test"
    ;;
  *) echo "usage: readme.sh install|test" >&2; exit 2 ;;
esac

# Prints the first command after `$ ` that contains this text, with its continuation lines.
command_with() {
  awk -v text="$1" '
    /^\$ / { line = substr($0, 3); open = 1 }
    !/^\$ / && open { line = line "\n" $0 }
    open && !/\\$/ { if (index(line, text)) { print line; exit } open = 0 }' README.md | grep . ||
    { echo "README.md: no command with \"$1\"" >&2; return 1; }
}
install_server=$(command_with crates/server)
install_client=$(command_with crates/cli)
serve=$(command_with ticketing-server)
lock=$(command_with ' lock ')

work=$(mktemp --directory)
mkfifo "$work/lines"
trap 'kill -TERM -- "-${server:-}" 2>/dev/null || true; rm -r "$work"' EXIT
say() { printf '\n$ %s (%s s)\n' "$1" "$SECONDS"; }

export CARGO_INSTALL_ROOT="$work" PATH="$work/bin:$PATH"
oldest=$(sed -n 's/^rust-version = "\(.*\)"$/\1.0/p' Cargo.toml)
rustc "+$oldest" --version >/dev/null 2>&1 || rustup toolchain install --no-self-update --profile minimal "$oldest"
for install in "$install_server" "$install_client"; do
  say "$install"
  RUSTUP_TOOLCHAIN=$oldest bash -c "$install"
done

say "$serve"
setsid bash -c "exec $serve" >"$work/lines" &
server=$!
IFS= read -r line <"$work/lines"
echo "$line"
[[ $line == "ticketing-server listening on "* ]]

say "$lock"
bash -c "$lock" | tee "$work/held"
# The fencing token: milliseconds since 1970, times 2^20.
grep --quiet '[0-9]\{19\}' "$work/held"
kill -TERM -- "-$server"
wait "$server"
