#!/usr/bin/env bash
# Installs, upgrades and removes the Debian package on a temporary overlay of this machine's files: debian.sh FOLDER
# No mount or process outlives these namespaces.
[ -n "${HAS_OWN_MOUNTS:-}" ] || HAS_OWN_MOUNTS=1 exec unshare --pid --mount-proc --kill-child "$0" "$@"
. "$(dirname "$0")/empty-place.sh"
need lintian lintian
need sudo sudo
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
link="$root/etc/systemd/system/multi-user.target.wants/ticketing-server.service"
is_enabled() { [ -L "$link" ]; }

cp "$packages/$name" "$root/new.deb"
inside dpkg --install /new.deb
[ "$(owner /etc/ticketing/server.env)" = "root:ticketing 640" ] || fail "settings: $(owner /etc/ticketing/server.env)"
! is_enabled || fail "the first installation enables the service"
inside systemd-analyze verify /usr/lib/systemd/system/ticketing-server.service
for file in alerts.yml dashboard.json; do
  [ -s "$root/usr/share/ticketing-server/monitoring/$file" ] || fail "$file is missing"
done
user=$(inside id --user ticketing)
[ "$(owner /var/lib/ticketing)" = "ticketing:ticketing 700" ] || fail "state directory: $(owner /var/lib/ticketing)"
inside ticketing-server init --state-dir /var/lib/ticketing
inside systemctl enable ticketing-server
serves "$user" "$root/usr/bin/ticketing" \
  chroot --userspec=ticketing:ticketing "$root" ticketing-server --listen 127.0.0.1:0 --state-dir /var/lib/ticketing

# The service runs under a stand-in for systemd, and has granted a lock.
install "$checkout/tests/handbook/systemctl.sh" "$root/usr/local/sbin/systemctl"
ln --symbolic /usr/lib/systemd/system/ticketing-server.service "$root/etc"
mkdir --parents "$root/run/systemd/system"
rm --force "$root/usr/sbin/policy-rc.d"
echo "127.0.0.1 $(uname --nodename)" >>"$root/etc/hosts"
echo TICKETING_LISTEN=127.0.0.1:0 >>"$root/etc/ticketing/server.env"
inside sudo systemctl start ticketing-server
inside sudo ticketing-server status --wait-healthy >/dev/null
address=$(sed -n 's/^ticketing-server listening on \([0-9.:]*\) .*/\1/p' "$root/run/server.log")
inside ticketing lock seat --addresses "$address" --hold-min 250s -- true
old_server=$(cat "$root/run/server.pid")

# The handbook's commands upgrade it to a package that ships other settings.
steps=$(sed -n '/debian\.sh -->$/,/^```$/ { /sudo/p }' "$checkout/docs/src/upgrading.md")
upgrade=${steps//VERSION/$version}
dpkg-deb --raw-extract "$packages/$name" "$work/later"
sed --in-place "s/^Version: .*/&.1/" "$work/later/DEBIAN/control"
echo "# later" >>"$work/later/etc/ticketing/server.env"
dpkg-deb -Znone --build "$work/later" "$root/ticketing-server_${version}_amd64.deb" >/dev/null

echo TICKETING_MAX_KEYS=0 >>"$root/etc/ticketing/server.env"
! inside sh -c "$upgrade" </dev/null || fail "upgrading.md accepts wrong settings"
kill -0 "$old_server" || fail "upgrading.md stops the server although its settings are wrong"

sed --in-place /MAX_KEYS/d "$root/etc/ticketing/server.env"
inside sh -c "$upgrade" </dev/null
[ "$(cat "$root/run/server.pid")" != "$old_server" ] || fail "upgrading.md leaves the old server running"
inside sudo ticketing-server locks | grep '^seat#min ' || fail "an upgrade lost a lock"

# A policy that forbids the restart leaves a healthy server running, with another version than the reader has typed.
printf '#!/bin/sh\nexit 101\n' >"$root/usr/sbin/policy-rc.d"
chmod +x "$root/usr/sbin/policy-rc.d"
mv "$root/ticketing-server_${version}_amd64.deb" "$root/ticketing-server_later_amd64.deb"
old_server=$(cat "$root/run/server.pid")
! inside sh -c "${steps//VERSION/later}" </dev/null >"$work/output" || fail "upgrading.md succeeds although the old version still runs"
grep --quiet '^healthy true$' "$work/output" || fail "upgrading.md fails before it checks the version"
kill -0 "$old_server" || fail "the package ignores policy-rc.d"
rm "$root/usr/sbin/policy-rc.d"

inside sudo systemctl stop ticketing-server
inside dpkg --force-confold --install /ticketing-server_later_amd64.deb
[ ! -e "$root/run/server.pid" ] || fail "an upgrade starts a service that was stopped"
is_enabled || fail "an upgrade disables the service"
rm --recursive "$root/usr/local/sbin/systemctl" "$root/run/systemd"
grep --quiet '^TICKETING_LISTEN=' "$root/etc/ticketing/server.env" || fail "an upgrade changed the settings"
[ "$(owner /etc/ticketing/server.env)" = "root:ticketing 640" ] || fail "settings: $(owner /etc/ticketing/server.env)"

inside dpkg --remove ticketing-server
[ -f "$root/etc/ticketing/server.env" ] || fail "removing the package removed the settings"
[ -d "$root/var/lib/ticketing" ] || fail "removing the package removed the state"
inside dpkg --force-confold --install /new.deb
[ "$(inside systemctl is-enabled ticketing-server)" = enabled ] || fail "installing the package again leaves the service masked or disabled"
inside dpkg --purge ticketing-server
for path in /etc/ticketing /var/lib/ticketing /usr/bin/ticketing-server; do
  [ ! -e "$root$path" ] || fail "purging the package leaves $path"
done
! is_enabled || fail "purging the package leaves the service enabled"

for _ in installation upgrade; do inside dpkg --install /new.deb; done
! is_enabled || fail "an upgrade enables the service"

# The state directory may have a disk of its own.
state="$root/var/lib/ticketing"
mount -t tmpfs tmpfs "$state"
mkdir "$state/lost+found"
touch "$state/state"
inside dpkg --purge ticketing-server || fail "the package cannot be purged if the state directory is a mount point"
[ "$(ls -A "$state")" = lost+found ] || fail "after a purge, the mount point contains: $(ls -A "$state")"
echo "$(basename "$0"): passed"
