#!/usr/bin/env bash
# Runs everything that looks for faults and prints one table: fuzz/soak.sh 60m [NAME-REGEX]
# The property tests and the cases H1 to H5 come first, once; the other parts share the time that is left, and each runs
# once at least.
# It needs ./sekali and, for the cases, root and a disk. What the parts said is kept in SEKALI_SOAK_DIR, or a new folder.
set -uo pipefail
cd "$(dirname "$0")/.."
case ${1:-60m} in
  *h) total=$((${1%h} * 3600)) ;;
  *m) total=$((${1%m} * 60)) ;;
  *s) total=${1%s} ;;
  *) echo "soak: a time such as 60m, not $1" >&2; exit 2 ;;
esac
export RAPID_SEED=0 # fresh seeds in every part
only=${2:-.}
out=${SEKALI_SOAK_DIR:-$(mktemp -d)}
mkdir -p "$out"
rows=() findings=0

# part NAME SECONDS UNIT PATTERN COMMAND...: runs COMMAND again and again until SECONDS are over, once at least, and
# three failures at most. How much it did is the sum of the numbers in what PATTERN finds in its output, or how often it
# is found. COMMAND knows its round (ROUND) and the seconds left (LEFT).
part() {
  local name=$1 time=$2 unit=$3 pattern=$4 began=$SECONDS log="$out/$1.log" bad=0 done
  shift 4
  [[ $name =~ $only ]] || return 0
  : >"$log"
  echo "soak: $name, $time s, says: $log" >&2
  for ((ROUND = 1, LEFT = time; ROUND == 1 || LEFT > 0; ROUND++)); do
    "$@" >>"$log" 2>&1 || bad=$((bad + 1))
    [ "$bad" -lt 3 ] || break
    LEFT=$((began + time - SECONDS))
  done
  done=$(grep -oE -- "$pattern" "$log" | awk '{ n += match($0, /[0-9]+/) ? substr($0, RSTART, RLENGTH) : 1 }
    END { print n + 0 }')
  findings=$((findings + bad))
  rows+=("$(printf '%-10s %6d s %12d %-22s %8d' "$name" $((SECONDS - began)) "$done" "$unit" "$bad")")
}

cases() { SEKALI_SIZE=$1 go test -tags synctests -vet=off -count=1 -timeout 3h -v ./fuzz/cases -run "$2"; }

# Every round plays other seeds than the ordinary tests and the rounds before.
simulator() {
  go test -tags synctests -vet=off -count=1 -timeout 60m -v ./fuzz/sim -run '^(TestSimulation|TestTransactions)$' \
    -args -seeds=500 -txnseeds=500 -first=$((1000000 + 500 * ROUND))
}

# All targets share the time that is left.
fuzzers() {
  local each=$((LEFT / $(git ls-files '*_test.go' | xargs grep -hE '^func Fuzz' | wc -l)))
  ./fuzz/smoke.sh "$((each > 2 ? each : 2))s"
}

# A cut takes about three seconds.
power() { ./fuzz/power/run.sh -cuts=$((LEFT > 12 ? LEFT / 3 : 4)); }

part properties 0 'property cases' 'OK, passed [0-9]+' ./fuzz/properties.sh 100
part cases 0 'cases of H1 to H5' '^--- PASS' cases soak '^TestH[1-5]'
left=$((total > SECONDS ? total - SECONDS : 0))
part simulator $((left * 30 / 100)) 'seeds' '^sim: (transactions: )?[0-9]+ seeds' simulator
part fuzzers $((left * 25 / 100)) 'targets' '^[0-9]+ passed' fuzzers
part kill $((left * 20 / 100)) 'records acknowledged' '[0-9]+ records acknowledged' cases full '^TestF5'
part power $((left * 25 / 100)) 'power cuts' '(fsync|written) +[0-9]+ ' power

printf '\n%-10s %8s %12s %-22s %8s\n' what time 'how much' '' findings
printf '%s\n' "${rows[@]}"
[ "$findings" -eq 0 ] || { echo "soak: what was found is in $out" >&2; exit 1; }
