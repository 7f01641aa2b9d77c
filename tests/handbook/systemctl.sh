#!/usr/bin/env bash
# Stands in for systemd in machines.py and packaging/try/debian.sh. The user, the variables and the directories come from the real unit.
set -euo pipefail

unit() { sed -n "s/^$1=-\?//p" /etc/ticketing-server.service; }
daemon=(start-stop-daemon --quiet --oknodo --pidfile /run/server.pid)
mapfile -t settings < <(unit Environment && grep '^[A-Z]' "$(unit EnvironmentFile)")

case "$*" in
  'start ticketing-server' | 'enable --now ticketing-server')
    install -d -m 700 -o "$(unit User)" -g "$(unit Group)" "/var/lib/$(unit StateDirectory)" "/run/$(unit RuntimeDirectory)"
    read -ra start < <(unit ExecStart)
    env "${settings[@]}" "${daemon[@]}" --start --background --make-pidfile --notify-await --output /run/server.log \
      --chuid "$(unit User)" --umask "$(unit UMask)" --startas "$(command -v ticketing-server)" -- "${start[@]:1}"
    ;;
  'stop ticketing-server') "${daemon[@]}" --stop --retry TERM/90 --remove-pidfile ;;
  'reload ticketing-server')
    env "${settings[@]}" MAINPID="$(cat /run/server.pid)" \
      setpriv --reuid "$(unit User)" --regid "$(unit Group)" --clear-groups sh -ec "$(unit ExecReload)"
    ;;
  # The package's scripts use these.
  'try-restart ticketing-server.service')
    if "${daemon[@]}" --status; then "$0" stop ticketing-server && "$0" start ticketing-server; fi
    ;;
  '--system daemon-reload' | daemon-reload) ;;
  *) echo "this test cannot run systemctl $*" >&2 && exit 1 ;;
esac
