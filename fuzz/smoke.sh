#!/usr/bin/env bash
# Runs every fuzz target of the module for a given time each, one after the other: fuzz/smoke.sh 10s [FILE-OR-NAME-REGEX]
set -euo pipefail
cd "$(dirname "$0")/.."
time=${1:-10s} only=${2:-.}
found=0 failed=0
work=$(mktemp -d)
built=
trap 'rm -rf "$work"' EXIT

# Linking takes longer than a short run, so the targets of a package share one binary.
fuzz() {
  [ "$built" = "$1" ] ||
    { go test -c -tags synctests -vet=off -ldflags=-w -fuzz . -o "$work/test" "$1" && built=$1; } || exit
  (cd "$1" && "$work/test" -test.run '^$' -test.fuzz "^$2\$" -test.fuzztime "$time" -test.fuzzminimizetime 5s \
    -test.fuzzcachedir "$(go env GOCACHE)/fuzz/sekali/$1") </dev/null
}

while IFS=: read -r file name; do
  found=$((found + 1))
  pkg=./$(dirname "$file")
  printf -- '--- %s %s\n' "$pkg" "$name"
  fuzz "$pkg" "$name" || failed=$((failed + 1))
done < <(git ls-files '*_test.go' | xargs grep -HoE '^func Fuzz[A-Za-z0-9_]+' | sed 's/func //' | grep -E "$only" | sort)
if [ "$found" -eq 0 ]; then
  echo "no fuzz target found" >&2
  exit 1
fi
printf '%d passed, %d failed\n' $((found - failed)) "$failed"
[ "$failed" -eq 0 ]
