#!/usr/bin/env bash
# The files of a Debian 13 machine with a C compiler, and the Rust target of the packages.
set -euo pipefail
. "$(dirname "$0")/../lib/install.sh"

cd "$(dirname "$0")/../.."
debian mmdebstrap
rustup target add x86_64-unknown-linux-musl

root="$CI_TOOLS/newest-linux"
packages=gcc,git,libc6-dev
is_complete "$root" trixie "$packages" && exit
rm -rf --one-file-system "$root"
# What it mounts is gone with the namespace, even if it fails.
unshare --mount mmdebstrap --variant=apt --include="$packages" --dpkgopt=force-unsafe-io trixie "$root"
echo '127.0.0.1 localhost' >"$root/etc/hosts"
echo "trixie $packages" >"$root/complete"
