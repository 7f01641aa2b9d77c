# shellcheck shell=bash
# Sourced by the scripts in .ci/install. Sets CI_TOOLS. Each function returns at once if all is there.

CI_TOOLS="${CI_TOOLS:-$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)/target/ci-tools}"
mkdir -p "$CI_TOOLS/bin"

# debian PACKAGE...: installs packages of Debian.
debian() {
  local states
  # shellcheck disable=SC2016 # A field of dpkg-query.
  states=$(dpkg-query --show --showformat='${db:Status-Status}\n' "$@" 2>/dev/null | sort --unique) &&
    [ "$states" = installed ] && return
  apt-get update -qq
  DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends "$@"
}

# program NAME PACKAGE: installs Debian's package, unless the program is there. Some distributions of Node.js contain npm
# and conflict with Debian's package.
program() {
  command -v "$1" >/dev/null || debian "$2"
}

# is_complete FOLDER WORD...: tells whether the folder was installed to its end, with exactly these words.
is_complete() {
  [ "$(cat "$1/complete" 2>/dev/null)" = "${*:2}" ]
}

# pypi FOLDER REQUIREMENT...: makes a virtual environment of Python below CI_TOOLS.
pypi() {
  local folder="$CI_TOOLS/$1"
  shift
  is_complete "$folder" "$@" && return
  python3 -m pip --version >/dev/null 2>&1 || debian python3-pip
  # A pip of its own would take seconds to install.
  python3 -m venv --clear --without-pip "$folder"
  python3 -m pip --python "$folder/bin/python" install --quiet --disable-pip-version-check --root-user-action=ignore --no-compile "$@"
  echo "$*" >"$folder/complete"
}

# conda_forge FOLDER PACKAGE...: installs packages of conda-forge below CI_TOOLS.
conda_forge() {
  local folder="$CI_TOOLS/$1"
  shift
  is_complete "$folder" "$@" && return
  command -v micromamba >/dev/null || { echo "micromamba is missing; install it, to get $*" >&2; return 1; }
  rm -rf "$folder"
  micromamba create --quiet --yes --channel conda-forge --prefix "$folder" "$@"
  echo "$*" >"$folder/complete"
}
