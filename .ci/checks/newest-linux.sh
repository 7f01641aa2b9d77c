#!/usr/bin/env bash
# Builds with the C library and the compiler of Debian 13, because all other checks use those of Debian 12.
# Usage: .ci/checks/newest-linux.sh [readme] [dist] [dockerfile]. Without a name, it runs all. It builds in target/newest-linux.
set -euo pipefail
cd "$(dirname "$0")/../.."
[ $# != 0 ] || set -- readme dist dockerfile

.ci/install/newest-linux.sh
cargo fetch --locked --quiet
root="${CI_TOOLS:-$PWD/target/ci-tools}/newest-linux"
built="$PWD/target/newest-linux"
mkdir -p "$built"
work=$(mktemp --directory)
trap 'rm -r "$work"' EXIT

# inside SCRIPT: runs it on Debian 13, with this machine's Rust. The checkout is at /source, as in the Dockerfile.
inside() {
  mkdir -p "$work/image" "$work/tmp"
  chmod 1777 "$work/tmp"
  # shellcheck disable=SC2016 # Expanded in the namespace.
  SCRIPT=$1 unshare --mount bash -euc '
    mount --bind "$0" "$0"
    cd "$0"
    for pair; do mount --mkdir --rbind "${pair#*=}" "${pair%%=*}"; done
    # Unlike `chroot`, this still allows the user namespaces that some tests create.
    pivot_root . mnt
    cd /source
    exec env --ignore-environment PATH=/cargo/bin:/usr/sbin:/usr/bin HOME=/tmp CARGO_HOME=/cargo RUSTUP_HOME=/rustup \
      CARGO_INCREMENTAL=0 CARGO_NET_OFFLINE=true bash -euo pipefail -c "$SCRIPT"
  ' "$root" dev=/dev proc=/proc sys=/sys "tmp=$work/tmp" "image=$work/image" "source=$PWD" "source/target=$built" \
    "cargo=${CARGO_HOME:-$HOME/.cargo}" "rustup=$(rustup show home)"
}

# shakes_hands FOLDER: runs the two programs there, with that folder as their root, and connects one to the other with TLS.
shakes_hands() {
  mkdir -p "$1/tmp"
  chroot "$1" /ticketing-server certificates --hosts 127.0.0.1 --out /tmp/tls
  coproc { exec chroot "$1" /ticketing-server --listen 127.0.0.1:0 --tls-cert /tmp/tls/slot-0/cert.pem --tls-key /tmp/tls/slot-0/key.pem; }
  local server=$COPROC_PID address status=0
  read -r -t 60 _ _ _ address _ <&"${COPROC[0]}" &&
    chroot "$1" /ticketing ping --url "ticketings://$address?ca=/tmp/tls/ca.pem" || status=1
  kill "$server"
  wait "$server"
  return $status
}

readme() { inside '.ci/lib/readme demo; .ci/lib/readme test'; }

dist() {
  inside '.ci/lib/readme dist'
  dpkg-deb --extract "$built"/packages/*_amd64.deb "$work/package"
  shakes_hands "$work/package/usr/bin"
}

dockerfile() {
  # The base image sets RUST_VERSION. The commands are those of all RUN instructions, with their continuation lines.
  inside "RUST_VERSION=stable
    $(sed -n -e 's/^RUN //p' -e '/^ /p' Dockerfile)"
  shakes_hands "$work/image"
}

for part; do
  case $part in
    readme | dist | dockerfile) "$part" ;;
    *) echo "there is no part \`$part\`; the parts are: readme dist dockerfile" >&2; exit 2 ;;
  esac
  echo "$part: passed"
done
