#!/usr/bin/env bash
# Cuts the power under ./sekali, which is built: fuzz/power/run.sh -cuts=20. The flags are those of the program, see -h.
# Runs as root and installs the tools of the two file systems where they are missing (Debian). The mounts are seen by the
# program alone: when it is gone, so are they, and their loop devices, whatever ended it.
# In turn it holds on to all that was mounted when it began: do not start it while another program cuts a file system of
# its own, whose next mount would give it the one that is shut down.
set -euo pipefail
cd "$(dirname "$0")/../.."

packages=()
command -v mkfs.ext4 >/dev/null || packages+=(e2fsprogs)
command -v mkfs.xfs >/dev/null || packages+=(xfsprogs)
if [ ${#packages[@]} -gt 0 ]; then
  echo "power: installing ${packages[*]}"
  export DEBIAN_FRONTEND=noninteractive
  apt-get update -qq
  apt-get install -y -qq --no-install-recommends "${packages[@]}" >/dev/null
fi
go build -tags sekali_bypass -o dist/bypassing ./cmd/sekali
exec go run -exec 'unshare --mount' ./fuzz/power -bypassing dist/bypassing "$@"
