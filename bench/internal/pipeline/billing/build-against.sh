#!/usr/bin/env bash
# Builds this worker with the Go API of another commit, from the top of the repository: build-against.sh COMMIT FILE.
set -euo pipefail
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

git archive "$1" | tar -x -C "$work"
cp -r "$(dirname "$0")" "$work/billing"
"${GO:-go}" build -C "$work" -buildvcs=false -o built ./billing
mv "$work/built" "$2"
