#!/usr/bin/env bash
# Installs, upgrades and removes the Debian package on a temporary overlay of this machine's files: debian.sh FOLDER
[ -n "${HAS_OWN_MOUNTS:-}" ] || HAS_OWN_MOUNTS=1 exec unshare --mount "$0" "$@"
. "$(dirname "$0")/empty-place.sh"
need lintian lintian
name="ticketing-server_${version/-/\~}_amd64.deb"
lintian --fail-on error,warning "$packages/$name"

# The overlay keeps all changes in memory.
root="$work/root"
mkdir "$work/memory" "$root"
mount -t tmpfs tmpfs "$work/memory"
mkdir "$work/memory/changes" "$work/memory/scratch"
mount -t overlay overlay -o "lowerdir=/,upperdir=$work/memory/changes,workdir=$work/memory/scratch" "$root"
trap 'umount --recursive --lazy "$root" "$work/memory"; clean' EXIT
for folder in dev proc; do mount --rbind "/$folder" "$root/$folder"; done
mount -t tmpfs tmpfs "$root/run"
inside() { chroot "$root" env DEBIAN_FRONTEND=noninteractive "$@"; }
owner() { inside stat --format='%U:%G %a' "$1"; }

cp "$packages/$name" "$root/new.deb"
inside dpkg --install /new.deb
[ "$(owner /etc/ticketing/server.env)" = "root:ticketing 640" ] || fail "settings: $(owner /etc/ticketing/server.env)"
inside systemctl is-enabled --quiet ticketing-server || fail "the service is not enabled"
inside systemd-analyze verify /usr/lib/systemd/system/ticketing-server.service
for file in alerts.yml dashboard.json; do
  [ -s "$root/usr/share/ticketing-server/monitoring/$file" ] || fail "$file is missing"
done
user=$(inside id --user ticketing)
inside install --directory --owner=ticketing --mode=700 /var/lib/ticketing
serves "$user" "$root/usr/bin/ticketing" \
  chroot --userspec=ticketing:ticketing "$root" ticketing-server --listen 127.0.0.1:0 --state-dir /var/lib/ticketing

# An upgrade that ships other settings keeps the administrator's.
echo TICKETING_THREADS=1 >>"$root/etc/ticketing/server.env"
dpkg-deb --raw-extract "$packages/$name" "$work/later"
sed --in-place "s/^Version: .*/&.1/" "$work/later/DEBIAN/control"
echo "# later" >>"$work/later/etc/ticketing/server.env"
dpkg-deb --build "$work/later" "$root/later.deb" >/dev/null
inside dpkg --install --force-confdef --force-confold /later.deb
grep --quiet '^TICKETING_THREADS=1$' "$root/etc/ticketing/server.env" || fail "an upgrade changed the settings"
[ "$(owner /etc/ticketing/server.env)" = "root:ticketing 640" ] || fail "settings: $(owner /etc/ticketing/server.env)"

inside dpkg --remove ticketing-server
[ -f "$root/etc/ticketing/server.env" ] || fail "removing the package removed the settings"
[ -d "$root/var/lib/ticketing" ] || fail "removing the package removed the state"
inside dpkg --purge ticketing-server
for path in /etc/ticketing /var/lib/ticketing /usr/bin/ticketing-server; do
  [ ! -e "$root$path" ] || fail "purging the package leaves $path"
done
echo "$(basename "$0"): passed"
