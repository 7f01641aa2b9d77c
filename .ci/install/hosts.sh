#!/usr/bin/env bash
# An emulator, and the files of a Debian machine with systemd, Docker and Compose.
set -euo pipefail
. "$(dirname "$0")/../lib/install.sh"

debian e2fsprogs mmdebstrap qemu-system-x86
program node nodejs
conda_forge hosts/compose docker-compose=5.5.1

root="$CI_TOOLS/hosts/root"
packages=adduser,dbus,docker.io,linux-image-cloud-amd64,openssl,sudo,systemd,systemd-sysv,tiny-initramfs
is_complete "$root" bookworm "$packages" && exit
rm -rf --one-file-system "$root"
# What it mounts is gone with the namespace, even if it fails.
unshare --mount mmdebstrap --variant=apt --include="$packages" --dpkgopt=force-unsafe-io bookworm "$root"
echo "bookworm $packages" >"$root/complete"
