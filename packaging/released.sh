#!/usr/bin/env bash
# Prints the path of the daemon of an earlier release: packaging/released.sh [COMMIT], by default the latest release.
# It is built from git history once, into the user's cache. SEKALI_RELEASED=FILE names a binary to use instead.
set -euo pipefail
if [ -n "${SEKALI_RELEASED:-}" ]; then
  [ -f "$SEKALI_RELEASED" ] && [ -x "$SEKALI_RELEASED" ] ||
    { echo "SEKALI_RELEASED=$SEKALI_RELEASED is not an executable file" >&2; exit 2; }
  realpath "$SEKALI_RELEASED"
  exit
fi
cd "$(dirname "$0")/.."
release=${1:-2de70aca}
commit=$(git rev-parse --verify --quiet "$release^{commit}") ||
  { echo "this checkout lacks commit $release: run git fetch --unshallow, or set SEKALI_RELEASED=FILE" >&2; exit 2; }
cache=${XDG_CACHE_HOME:-$HOME/.cache}/sekali/released
binary=$cache/sekali-$commit
if [ ! -x "$binary" ]; then
  mkdir -p "$cache"
  work=$(mktemp -d "$cache/build.XXXXXX")
  trap 'rm -rf "$work"' EXIT
  git archive "$commit" | tar -x -C "$work"
  # The flags of `make build`, so that both share the compiled dependencies.
  CGO_ENABLED=${CGO_ENABLED:-0} "${GO:-go}" build -C "$work" -trimpath -buildvcs=false -o sekali ./cmd/sekali >&2
  mv "$work/sekali" "$binary"
fi
echo "$binary"
