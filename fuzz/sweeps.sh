#!/usr/bin/env bash
# Prints a pattern for go test's -run that names the tests which call slow.Sweep or slow.Test, and then their
# packages. Those of the two simulators are left out, because `make sim` runs them at a larger size. With a package as
# its argument, such as ./fuzz/sim, it prints those of that package alone.
set -euo pipefail
cd "$(dirname "$0")/.."

grep -rlE --include='*_test.go' 'slow\.(Sweep|Test)\(' . | sort | xargs awk -v only="${1:-}" '
  /^func / { name = $2; sub(/\(.*/, "", name) }

  /slow\.(Sweep|Test)\(/ {
    if (name !~ /^Test/) {
      print FILENAME ":" FNR ": call package slow in the test function itself" >"/dev/stderr"
      exit 1
    }

    package = FILENAME
    sub(/\/[^\/]*$/, "", package)
    if (only != "" && package != only) next
    if (only == "" && (package == "./fuzz/sim" || package == "./fuzz/internal/trio")) next

    names = names (names == "" ? "" : "|") name
    if (!seen[package]++) packages = packages " " package
  }

  END { print "^(" names ")$" packages }'
