#!/usr/bin/env bash
# Stands in for systemd on the machines of machines.py. The user, the variables and the directories come from the real unit.
set -euo pipefail

unit() { sed -n "s/^$1=-\?//p" /etc/ticketing-server.service; }
daemon=(start-stop-daemon --quiet --oknodo --pidfile /run/server.pid)

case "$*" in
  'start ticketing-server')
    install -d -m 700 -o "$(unit User)" -g "$(unit Group)" "/var/lib/$(unit StateDirectory)" "/run/$(unit RuntimeDirectory)"
    mapfile -t settings < <(unit Environment && grep '^[A-Z]' "$(unit EnvironmentFile)")
    env "${settings[@]}" "${daemon[@]}" --start --background --make-pidfile --notify-await --output /run/server.log \
      --chuid "$(unit User)" --umask "$(unit UMask)" --startas "$(command -v ticketing-server)"
    ;;
  'stop ticketing-server') "${daemon[@]}" --stop --retry TERM/90 --remove-pidfile ;;
  *) echo "this test cannot run systemctl $*" >&2 && exit 1 ;;
esac
