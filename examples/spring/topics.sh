#!/bin/sh
# Creates the service's topics. With the argument "queue", it creates what only the queue worker needs.
set -eu
export SEKALI_BOOTSTRAP="${BROKERS:-127.0.0.1:9092}"
p=${PREFIX:-}

# A queue keeps its topic's records until they are worked, so create none that nobody takes from.
if [ "${1:-}" = queue ]; then
  sekali topic create "${p}paid" --partitions 2
  sekali queue create "${p}payouts" --topic "${p}payments"
  exit
fi

# For a day, a payment that is sent again is dropped. After that it is booked again.
sekali topic create "${p}payments" --partitions 2 --dedup 1d --set sekali.dedup.require.id=true
sekali topic create "${p}ledger" --partitions 2

# What waits for a person must not expire.
sekali topic create "${p}failed" "${p}unresolved" "${p}invalid" "${p}sent-back" --set retention.ms=-1
