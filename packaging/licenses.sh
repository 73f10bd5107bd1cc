#!/usr/bin/env bash
# Prints the licences and notices of Go and of each module in the daemon for $GOOS and $GOARCH. Most of them must
# accompany the binary. It fails if a module has none.
set -euo pipefail
cd "$(dirname "$0")/.."
export LC_ALL=C CGO_ENABLED=0
go=${GO:-go}

# show NAME DIRECTORY; a module can hold code of others, with a licence of its own in that folder.
show() {
  local files file
  files=$(cd "$2" && find . -type f ! -name '*.go' ! -path '*/testdata/*' \
    \( -iname 'licen[sc]e*' -o -iname 'copying*' -o -iname 'notice*' \) | sort)
  [ -n "$files" ] || { echo "$0: $1 has no licence in $2" >&2; exit 1; }

  while read -r file; do
    printf '\n======== %s: %s\n\n' "$1" "${file#./}"
    cat "$2/$file"
  done <<<"$files"
}

echo "sekali contains the following software. The name of a Go module is also the address of its source."

# Some distributions move the licence out of GOROOT. The Go project's modules have the same text.
printf '\n======== Go\n\n'
modules=$($go list -deps -f '{{with .Module}}{{if not .Main}}{{.Path}}@{{.Version}} {{.Dir}}{{end}}{{end}}' ./cmd/sekali)
cat "$($go list -m -f '{{.Dir}}' golang.org/x/sys)/LICENSE"

sort -u <<<"$modules" | while read -r name directory; do
  show "$name" "$directory"
done
