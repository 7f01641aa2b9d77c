# shellcheck shell=bash
# Sourced in the root of the repository. Sets PROGRAMS, a folder with development builds of the server and the command line.
# `.ci/run` has built them once for all checks.

if [ -z "${PROGRAMS:-}" ]; then
  cargo build --locked --quiet --bin ticketing-server --bin ticketing
  PROGRAMS="$(realpath "${CARGO_TARGET_DIR:-target}")/debug"
fi
export PROGRAMS
