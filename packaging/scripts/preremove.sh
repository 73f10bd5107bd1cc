#!/bin/sh
# Stops the daemon on removal, which dpkg calls "remove" and rpm "0", and not on an upgrade.
set -e
case $1 in
  remove | 0) if [ -d /run/systemd/system ]; then systemctl disable --now sekali.service || true; fi ;;
esac
