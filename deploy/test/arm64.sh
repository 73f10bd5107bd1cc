#!/usr/bin/env bash
# Runs the linux/arm64 binary as daemon and client under qemu, which shows neither ARM's memory order nor large pages.
set -euo pipefail
cd "$(dirname "$0")/../.."
. deploy/test/lib.sh
needs qemu-aarch64
. compat/workdir.sh sekali-arm64
unset "${!SEKALI_@}"
CGO_ENABLED=0 GOOS=linux GOARCH=arm64 "${GO:-go}" build -trimpath -o "$work/sekali" ./cmd/sekali
sekali=(qemu-aarch64 "$work/sekali")
codecs=(none gzip snappy lz4 zstd)

start() {
  : >"$work/daemon.log"
  "${sekali[@]}" serve --data "$work/data" --listen 127.0.0.1:0 --admin none >>"$work/daemon.log" 2>&1 &
  pid=$!
  eventually grep -q ' is ready on ' "$work/daemon.log"
  address=$(sed -n 's/.* is ready on \([^ ]*\) .*/\1/p' "$work/daemon.log")
}
client() { "${sekali[@]}" "$@" -b "$address" --timeout 2m; }
send_ids() { seq -f %g:paid 100 | client produce ids -q -K : --id-from-key; }

verify_and_stop() {
  send_ids
  same "$1: message ids" "$(client consume ids -e --keys | cut -f 1)" "$(seq 100)"
  same "$1: transactions" "$(client consume payments -e)" "$(for c in "${codecs[@]}"; do seq -f "$c %g" 2000; done)"
  kill "$pid"
  wait "$pid" || fail "$1: the daemon did not stop cleanly"
  pid=
  "${sekali[@]}" check "$work/data" >"$work/check.log"
  ok "$1: five codecs, transactions and message ids"
}

start
client topic create ids --set sekali.dedup.window.ms=1h >/dev/null
send_ids
for codec in "${codecs[@]}"; do seq -f "$codec %g" 2000 | client produce payments -q --transaction -z "$codec"; done
kill -9 "$pid"
wait "$pid" 2>/dev/null || true
start
verify_and_stop "arm64 after a kill"
sekali=(./sekali)
start
verify_and_stop "the same directory on $(uname -m)"
