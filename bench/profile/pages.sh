#!/usr/bin/env bash
# What the kernel alone takes to write and flush a GB, by where the pages of its cache come from: processor seconds of
# dd, a line for each round. Where the first column is far above the second, the machine hands free memory to a host.
#   pages.sh [ROUNDS]     needs TMPDIR on a disk
set -euo pipefail
file=$(mktemp)
trap 'rm -f "$file"' EXIT
TIMEFORMAT=%S
write() { { time dd if=/dev/zero of="$file" bs=1M count=954 conv=notrunc,fdatasync status=none; } 2>&1; }

echo '| free for 20 s | just freed | the cached file written over |'
echo '|---:|---:|---:|'
for _ in $(seq "${1:-3}"); do
  rm "$file" && sleep 20
  idle=$(write)
  over=$(write)
  rm "$file"
  echo "| $idle | $(write) | $over |"
done
