#!/usr/bin/env bash
# ./sekali, which is built, against the build of a commit: bench/compare/run.sh REF [FLAGS of the program, see -h]
set -euo pipefail
cd "$(dirname "$0")/../.."
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
git archive "$1" | tar -x -C "$work"
CGO_ENABLED=0 go build -C "$work" -trimpath -o sekali ./cmd/sekali
go run ./bench/run compare "${@:2}" "$work/sekali" ./sekali
