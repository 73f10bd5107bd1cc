#!/usr/bin/env bash
# Runs every property test with fresh seeds and FACTOR times its usual cases: fuzz/properties.sh [FACTOR [PACKAGE...]]
# A failure prints the seed and leaves a file under testdata/rapid that repeats it.
set -euo pipefail
cd "$(dirname "$0")/.."
factor=${1:-100}
packages=("${@:2}")
[ ${#packages[@]} -gt 0 ] || mapfile -t packages < <(
  go list -f '{{.ImportPath}} {{.TestImports}} {{.XTestImports}}' ./... | awk '/pgregory.net\/rapid/ { print $1 }')
# Whole packages, so that no property is missed for being called through a helper.
RAPID_SEED=0 RAPID_CHECKS=$((100 * factor)) go test -tags synctests -vet=off -count=1 -timeout 3h -v "${packages[@]}"
