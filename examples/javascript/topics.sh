#!/bin/sh
# Creates the service's topics.
set -eu
export SEKALI_BOOTSTRAP="${BROKERS:-127.0.0.1:9092}"
p=${PREFIX:-}

# Create every topic that the worker writes to with this. worker.js says why it needs message ids.
output() {
  sekali topic create "$@" --dedup 7d --set sekali.dedup.on.conflict=drop
}

# For a day, a payment that is sent again is dropped.
sekali topic create "${p}payments" --partitions 2 --dedup 1d --set sekali.dedup.require.id=true
output "${p}ledger" --partitions 2

# What waits for a person must not expire.
output "${p}failed" "${p}unresolved" "${p}invalid" --set retention.ms=-1
sekali topic create "${p}sent-back" --set retention.ms=-1
