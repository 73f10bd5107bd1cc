#!/bin/sh
# Stops the daemon and the mirrors on removal, which dpkg calls "remove" and rpm "0", and not on an upgrade.
set -e
case $1 in
  remove | 0)
    if [ -d /run/systemd/system ]; then
      systemctl stop 'sekali-mirror@*.service' || true
      systemctl disable sekali-mirror@.service || true
      systemctl disable --now sekali.service || true
    fi
    ;;
esac
