#!/bin/sh
# Usage: ./send-back.sh failed|unresolved SENDER...
#
# Gives the sender each payment of that topic which has not been sent back before. The topic sent-back
# lists those that have, because their message ids protect them for only a day. To skip a payment,
# produce its line to sent-back.
set -eu
export SEKALI_BOOTSTRAP="${BROKERS:-127.0.0.1:9092}"
[ $# -ge 2 ] || { echo "usage: $0 failed|unresolved SENDER..." >&2; exit 2; }
topic=${PREFIX:-}$1
list=${PREFIX:-}sent-back
shift

work=$(mktemp -d)
trap 'rm -r "$work"' EXIT
sekali consume "$topic" --exit-at-end >"$work/all"
sekali consume "$list" --exit-at-end >"$work/sent"
awk 'FILENAME == ARGV[1] { sent[$0] } !($0 in sent)' "$work/sent" "$work/all" >"$work/new"

# A payment is listed only once it is stored. If this script dies in between, run it again that day.
status=0
while IFS= read -r payment; do
  if printf '%s\n' "$payment" | "$@"; then
    printf '%s\n' "$payment" | sekali produce "$list" --quiet
  else
    status=1
  fi
done <"$work/new"
exit $status
