#!/bin/sh
# Usage: ./send-back.sh failed|unresolved SENDER...
#
# Gives the sender each payment of that topic which has not been sent back before. The topic sent-back
# lists those that have, because their message ids protect them for only a day. To skip a payment,
# produce its line to sent-back.
set -eu
export SEKALI_BOOTSTRAP="${BROKERS:-127.0.0.1:9092}"
case ${2:+$1} in
  failed | unresolved) ;;
  *) echo "usage: $0 failed|unresolved SENDER..." >&2; exit 2 ;;
esac
topic=${PREFIX:-}$1
list=${PREFIX:-}sent-back
shift

work=$(mktemp -d)
trap 'rm -r "$work"' EXIT
sekali consume "$topic" --exit-at-end >"$work/all"
sekali consume "$list" --exit-at-end >"$work/sent"
awk 'FILENAME == ARGV[1] { sent[$0] } !($0 in sent)' "$work/sent" "$work/all" >"$work/new"

# A try that was begun and never listed may have stored its payment. After a day, the node would
# store it again. This prints the payments of tries that are nearly so old.
doubtful() {
  awk -v limit=$(($(date +%s) - 23 * 3600)) '$1 == "begun" && $2 < limit' "$work/sent" | cut -d ' ' -f 3-
}

status=0
while IFS= read -r payment; do
  if doubtful | grep -qxF -e "$payment"; then
    printf 'not sent, since an old try may have stored it: %s\n' "$payment" >&2
    echo "Send it yourself unless ${PREFIX:-}payments or the bank has it. Then produce its line to $list." >&2
    status=1
    continue
  fi

  printf 'begun %s %s\n' "$(date +%s)" "$payment" | sekali produce "$list" --quiet
  if printf '%s\n' "$payment" | "$@"; then
    printf '%s\n' "$payment" | sekali produce "$list" --quiet
  else
    echo "Run this script again today." >&2
    status=1
  fi
done <"$work/new"
exit $status
