#!/bin/sh
# The group must exist before the files are unpacked: it owns server.properties.
set -e
getent group sekali >/dev/null || groupadd --system sekali
getent passwd sekali >/dev/null || useradd --system --gid sekali --home-dir /var/lib/sekali --no-create-home \
  --shell /usr/sbin/nologin --comment "sekali daemon" sekali
