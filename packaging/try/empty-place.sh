# Sourced by the other scripts in this folder. Each installs something in an empty place, as a user would. Sets checkout (the
# repository), version, packages (the first argument, a folder), and work, a folder that is removed at the end.
set -euo pipefail
checkout="$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)"

# project NAME: prints a value of project.toml.
project() { sed -n "s/^$1 = \"\(.*\)\"\$/\1/p" "$checkout/packaging/project.toml"; }

packages="$(cd "${1:?usage: $(basename "$0") FOLDER}" && pwd)"
version="$(project version)"
work="$(mktemp --directory)"
chmod 755 "$work"
server=
clean() {
  [ -z "$server" ] || { kill -KILL "$server" && wait "$server"; } 2>/dev/null || true
  # File systems that are still mounted there must survive.
  rm -rf --one-file-system "$work" || true
}
trap clean EXIT

fail() { echo "$(basename "$0"): $*" >&2; exit 1; }

# need TOOL PACKAGE: fails if the tool is missing, and names its Debian package.
need() { command -v "$1" >/dev/null || fail "$1 is missing; install Debian's package $2"; }

# has_version PROGRAM: fails unless the program reports the version and the commit of the checkout.
has_version() {
  local seen commit
  seen=$("$1" --version) commit=$(git -C "$checkout" rev-parse HEAD)
  [ "$seen" = "${1##*/} $version (${commit:0:7})" ] || fail "$1 has another version: $seen"
}

# start COMMAND...: starts a server. Sets server (its process id) and address.
start() {
  local line
  mkfifo "$work/line"
  "$@" >"$work/line" &
  server=$!
  IFS= read -r -t 10 line <"$work/line" || fail "no start line within 10 s"
  rm "$work/line"
  address=$(sed -n 's/^ticketing-server listening on \([0-9.:]*\) .*/\1/p' <<<"$line")
  [ -n "$address" ] || fail "no address in the start line: $line"
}

# serves USER TICKETING COMMAND...: starts a server by COMMAND. Checks that it runs as USER (a number), grants a lock to
# the program TICKETING, and stops on SIGTERM.
serves() {
  local user="$1" ticketing="$2"
  start "${@:3}"
  [ "$(stat --format=%u "/proc/$server")" = "$user" ] || fail "the server does not run as user $user"
  "$ticketing" lock key --addresses "$address" -- sh -c '[ "$TICKETING_FENCING_TOKEN" -gt 0 ]'
  kill -TERM "$server"
  wait "$server" || fail "the server ended with status $? after SIGTERM"
  server=
}

# Makes a virtual environment of Python in the current folder, and activates it. A pip of its own would take seconds to install.
enter_python_environment() {
  local python
  python="$(python3 -c 'import sys; print(sys.executable)')"
  "$python" -m venv --without-pip venv
  printf '#!/bin/sh\nexec "%s" -m pip --python "%s" "$@"\n' "$python" "$PWD/venv/bin/python" >venv/bin/pip
  chmod +x venv/bin/pip
  export PATH="$PWD/venv/bin:$PATH" PIP_DISABLE_PIP_VERSION_CHECK=1 PIP_NO_COMPILE=0
}

# run_trials NAME...: runs each function try_NAME in an empty folder, and shows the output of those that fail.
run_trials() {
  local name status failed=0
  for name; do
    declare -F "try_$name" >/dev/null || fail "there is no trial \`$name\`"
    mkdir -p "$work/$name/project"
    # In a condition, a failed command would not end the trial.
    set +e
    (
      set -e
      cd "$work/$name/project"
      "try_$name"
    ) </dev/null >"$work/$name/log" 2>&1
    status=$?
    set -e
    if [ $status = 0 ]; then
      echo "$(basename "$0"): $name: passed"
    else
      cat "$work/$name/log"
      echo "$(basename "$0"): $name: FAILED"
      failed=$((failed + 1))
    fi
  done
  echo "$(($# - failed)) passed, $failed failed"
  [ $failed = 0 ]
}
