#!/usr/bin/env bash
# Prints the path of an S3 server for tests: rclone, or with the argument minio, MinIO. It is installed from conda-forge
# into the user's cache. Without micromamba, the program must be on the PATH.
set -euo pipefail
name=${1:-rclone}
case $name in
rclone) package=rclone=1.73.3 ;;
minio) package=minio-server=2025.01.20 ;;
*) echo "usage: $0 [rclone|minio]" >&2; exit 2 ;;
esac
prefix=${XDG_CACHE_HOME:-$HOME/.cache}/sekali/${package/=/-}

if [ ! -x "$prefix/bin/$name" ] && command -v micromamba >/dev/null; then
  micromamba create -q -y -p "$prefix" --override-channels -c conda-forge "$package" >&2
fi
PATH=$prefix/bin:$PATH command -v "$name" || { echo "install micromamba, or ${package/=/ } or later" >&2; exit 2; }
