#!/usr/bin/env bash
# Follows the first steps of packaging/RELEASING.md in a clone, with other values for the project. Then runs the checks that
# depend most on those values, or the named ones: rehearsal.sh [NAME...]
set -euo pipefail
cd "$(dirname "$0")/../.."
export CI_TOOLS="${CI_TOOLS:-$PWD/target/ci-tools}"
unset CARGO_TARGET_DIR
[ $# != 0 ] || set -- format tidy documents manifests book go java
work=$(mktemp --directory)
trap 'rm -rf "$work"' EXIT
git clone --quiet . "$work/clone"
cd "$work/clone"

# give NAME VALUE
give() {
  grep --quiet "^$1 = " packaging/project.toml
  sed --in-place "s|^$1 = .*|$1 = \"$2\"|" packaging/project.toml
}
give version 0.999.0
# Go has rules of its own for this host.
give repository https://github.com/Other-Owner/locks
give files https://github.com/Other-Owner/locks/blob/main
give security_contact security@rehearsal.test
give maven_group io.github.other-owner
give go_module github.com/Other-Owner/locks-go

# The owner's machine may never have built the project, so cargo gets its settings but none of its downloads.
mkdir "$work/cargo"
find -H "${CARGO_HOME:-$HOME/.cargo}" -maxdepth 1 -name 'config*' -exec cp {} "$work/cargo" \;
CARGO_HOME="$work/cargo" cargo xtask manifests
# A second try finishes one that was interrupted.
git checkout --quiet fuzz/Cargo.lock
CARGO_HOME="$work/cargo" cargo xtask manifests
cargo metadata --locked --format-version 1 --manifest-path fuzz/Cargo.toml >/dev/null
git -c commit.gpgsign=false -c user.name=Rehearsal -c user.email=owner@rehearsal.test commit --quiet --all --message 'Set other values'
.ci/run --here programs "$@"
packaging/try/git.sh target/programs go gocron
