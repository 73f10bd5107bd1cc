#!/bin/sh
# Creates the service's topics for the group's worker, or with the argument "queue" for the queue worker.
#
# It fails if they exist, and neither worker starts with the other's topics. It would begin at the
# oldest payment, and book all a second time. To use the other worker, choose another PREFIX.
set -eu
export SEKALI_BOOTSTRAP="${BROKERS:-127.0.0.1:9092}"
p=${PREFIX:-}
case $* in '' | queue) ;; *) echo "usage: $0 [queue]" >&2; exit 2 ;; esac

# By default a record expires after seven days, even a payment that is not booked yet.
create() {
  sekali topic create "$@" --set retention.ms=-1
}

# For a day, a payment that is sent again is dropped. After that it is booked again.
create "${p}payments" --partitions 2 --dedup 1d --set sekali.dedup.require.id=true
create "${p}failed" "${p}unresolved" "${p}invalid" "${p}sent-back"

if [ "$*" = queue ]; then
  create "${p}paid" --partitions 2
  sekali queue create "${p}payouts" --topic "${p}payments"
else
  create "${p}ledger" --partitions 2
fi
