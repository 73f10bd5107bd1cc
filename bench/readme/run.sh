#!/usr/bin/env bash
# Measures the five rows of the README in RUNS separate runs, and writes their range to bench/results/headline.md.
# Further arguments go to each suite. `make bench-readme` builds the programs first.
set -euo pipefail
cd "$(dirname "$0")/../.."
runs=$1
shift
more=("$@")
out=dist/readme
page=bench/results/headline.md
rm -rf "$out"
mkdir -p "$out"

# measure NAME SUITE [FLAGS] runs a suite. A part that fails costs only its own rows.
measure() {
  local name=$out/$run-$1 began=$SECONDS status=0
  shift
  dist/bench-run "$@" -sides sekali,kafka,kafka-flush -page "$name.md" "${more[@]}" >"$name.log" 2>&1 || status=$?
  echo "$name.md took $((SECONDS - began)) s"
  if [ $status -gt 1 ]; then # 1 is a missed target
    tail -n 5 "$name.log" >&2
    failed=1
  fi
}

failed=0
for run in $(seq "$runs"); do
  measure pipeline pipeline -rows loop-deep -rounds 2 -turn 6s -warm 330s
  measure three load -rows 'three-small-128|three-txn|three-heavy' -rounds 1 -turn 20s -warm 120s
  measure one load -rows small-1 -rounds 1 -turn 8s -warm 60s

  {
    printf '# The rows of the README\n\n'
    echo "Written by \`make bench-readme${*:+ ARGS='$*'}\` on $(date -u '+%Y-%m-%d %H:%M') UTC."
    printf '%s.\n\n' "$(grep -hoE 'sekali [^ ]+ \(go.*Linux [^ ]*[^ .]' "$out"/*.md | sed 's/ | .* | /; /' | head -n 1)"
    awk -f bench/readme/range.awk "$out"/*.md
  } >"$page"
done
cat "$page"
exit $failed
