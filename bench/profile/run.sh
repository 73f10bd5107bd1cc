#!/usr/bin/env bash
# Where the daemon's processor time goes, the kernel's part included, under the loads of `make bench-peers`: one table.
#   run.sh [NAME-REGEX]     needs ./sekali, perf with leave to sample the kernel (root), and TMPDIR on a disk
set -euo pipefail
cd "$(dirname "$0")/../.."
only=${1:-.}
command -v perf >/dev/null || { echo "profile: perf is missing; Debian has it in linux-perf" >&2; exit 2; }
work=$(mktemp -d)
trap 'kill $(jobs -p) 2>/dev/null || true; wait; rm -rf "$work"' EXIT

# serve DURABILITY starts the daemon on the directory as it is, and sets pid and address.
serve() {
  local ready
  rm -f "$work/ready" && mkfifo "$work/ready"
  GODEBUG=gctrace=1 ./sekali serve --data "$work/data" --listen 127.0.0.1:0 --admin none --durability "$1" \
    >"$work/ready" 2>>"$work/log" &
  pid=$!
  exec 3<"$work/ready"
  read -r ready <&3 || { cat "$work/log" >&2; exit 1; }
  [[ $ready =~ 127\.0\.0\.1:[0-9]+ ]]
  address=${BASH_REMATCH[0]}
}

# row NAME DURABILITY KIND RECORDS FLAGS...: a line for `sekali bench KIND` with so many records of 1 KiB. The topic is
# made, and for a reader filled, before the samples are taken, and its removal is not among them.
row() {
  local name=$1 durability=$2 kind=$3 records=$4
  shift 4
  [[ $name =~ $only ]] || return 0
  serve "$durability"
  local load=(--bootstrap "$address" --topic profile --records "$records" --json)
  ./sekali topic create profile --partitions "${partitions:-4}" --bootstrap "$address" >/dev/null
  [ "$kind" != consume ] || ./sekali bench produce "${load[@]}" >/dev/null
  # Memory that was just freed, as in `make bench-peers`: see pages.sh.
  [ "$kind" = consume ] || dd if=/dev/zero of=/dev/null bs=$((records * 1024)) count=1 iflag=fullblock status=none
  : >"$work/log"
  # With --pid, perf does not hand on how its command ended: the result tells.
  perf record -q -g -e cpu-clock -F 2000 -o "$work/samples" --pid "$pid" -- \
    ./sekali bench "$kind" "${load[@]}" "$@" >"$work/result"
  grep -q mb_per_second "$work/result" || { echo "profile: the load of \"$name\" failed" >&2; exit 1; }
  kill "$pid" && wait "$pid"
  rm -rf "$work/data"
  perf script -i "$work/samples" -F ip,sym | awk -f bench/profile/steps.awk -v name="$name" -v hertz=2000 \
    -v bytes=$((records * 1024)) -v collections="$(grep -c '^gc ' "$work/log" || true)"
}

awk -f bench/profile/steps.awk </dev/null
row 'not idempotent' written produce 2000000 --no-idempotent
row 'idempotent' written produce 2000000
row 'idempotent, flushed' fsync produce 2000000
row '65,000 records a second' written produce 200000 --rate 65000
row 'transactions of 40,000' written txn 2000000 --records-per-transaction 40000
row 'transactions of 100' written txn 500000 --records-per-transaction 100
row 'transactions of 1' written txn 10000
row 'transactions of 1, flushed' fsync txn 4000
spread=(--clients 16 --spread)
partitions=128 row '128 partitions' written produce 400000 "${spread[@]}" --records-per-write 8
partitions=128 row '128 partitions, flushed' fsync produce 400000 "${spread[@]}" --records-per-write 8
partitions=64 row 'transactions over 64 partitions, flushed' fsync txn 200000 "${spread[@]}" --records-per-transaction 16
row 'read' written consume 2000000
