#!/bin/sh
# Creates the service's topics for the group's worker, or with the argument "queue" for the queue worker.
# Run it again after you have added a topic. Those that exist keep their settings.
set -eu
export SEKALI_BOOTSTRAP="${BROKERS:-127.0.0.1:9092}"
p=${PREFIX:-}
case $* in
  '') ledger=${p}ledger ;;
  queue) ledger=${p}paid ;;
  *) echo "usage: $0 [queue]" >&2; exit 2 ;;
esac

topics=$(sekali topic list)
exists() {
  printf '%s\n' "$topics" | cut -d ' ' -f 1 | grep -qxF -e "$1"
}

# A worker begins at the oldest payment, so it would book the other worker's payments a second time.
if exists "${p}payments" && ! exists "$ledger"; then
  echo "${p}payments exists without $ledger, so it belongs to another worker; choose another PREFIX" >&2
  exit 1
fi

# No record may expire, even if the broker is given a default retention: a payment may not be booked yet.
create() {
  sekali topic create --if-not-exists "$@" --set retention.ms=-1
}

create "$ledger" --partitions 2
create "${p}failed" "${p}unresolved" "${p}invalid" "${p}sent-back"

# For a day, a payment that is sent again is dropped. After that it is booked again.
create "${p}payments" --partitions 2 --dedup 1d --set sekali.dedup.require.id=true

if [ "$*" = queue ]; then
  sekali queue create --if-not-exists "${p}payouts" --topic "${p}payments"
fi
