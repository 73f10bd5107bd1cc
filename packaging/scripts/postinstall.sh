#!/bin/sh
# Neither starts nor restarts the daemon: the operator chooses when clients are interrupted.
set -e
[ -e /var/lib/sekali ] || install -d -m 750 -o sekali -g sekali /var/lib/sekali
if [ -d /run/systemd/system ]; then
  systemctl daemon-reload || true
  if systemctl is-active --quiet sekali.service; then
    echo "sekali still runs its previous version. To switch: systemctl restart sekali"
  else
    echo "Settings are in /etc/sekali/server.properties. To start: systemctl enable --now sekali"
  fi
fi
