#!/usr/bin/env bash
# Prints the path of an S3 server for tests: rclone, or with the argument minio, MinIO. It is installed from conda-forge
# into the user's cache. Without micromamba, rclone is built from its Go module, and MinIO must be on the PATH.
set -euo pipefail
name=${1:-rclone}
case $name in
rclone) package=rclone=1.73.3 ;;
minio) package=minio-server=2025.01.20 ;;
*) echo "usage: $0 [rclone|minio]" >&2; exit 2 ;;
esac
prefix=${XDG_CACHE_HOME:-$HOME/.cache}/sekali/${package/=/-}

# Debian's rclone is older than its S3 server. This build leaves out the other commands and the clients of all clouds,
# which would take many minutes to compile.
build_rclone() {
  mkdir -p "$prefix/src"
  cd "$prefix/src"
  printf 'module s3server\n\ngo 1.27\n\nrequire github.com/rclone/rclone v%s\n' "${package#*=}" >go.mod
  cat >main.go <<'GO'
package main

import (
	_ "github.com/rclone/rclone/backend/local"
	"github.com/rclone/rclone/cmd"
	_ "github.com/rclone/rclone/cmd/serve/s3"
)

func main() { cmd.Main() }
GO
  CGO_ENABLED=0 GOWORK=off "${GO:-go}" build -mod=mod -trimpath -buildvcs=false -o "$prefix/bin/rclone" .
}

if [ ! -x "$prefix/bin/$name" ]; then
  if command -v micromamba >/dev/null; then
    micromamba create -q -y -p "$prefix" --override-channels -c conda-forge "$package" >&2
  elif [ "$name" = rclone ]; then
    build_rclone >&2
  fi
fi
PATH=$prefix/bin:$PATH command -v "$name" || { echo "install micromamba, or ${package/=/ } or later" >&2; exit 2; }
