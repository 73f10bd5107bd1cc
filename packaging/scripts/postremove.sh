#!/bin/sh
# The data and the user who owns it stay, also on a purge.
set -e
if [ -d /run/systemd/system ]; then systemctl daemon-reload || true; fi
case $1 in
  remove | 0) echo "The data in /var/lib/sekali and the user sekali were kept." ;;
esac
