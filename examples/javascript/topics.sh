#!/bin/sh
# Creates the service's topics. Run it again after you have added a topic. Those that exist keep their settings.
set -eu
export SEKALI_BOOTSTRAP="${BROKERS:-127.0.0.1:9092}"
p=${PREFIX:-}

# No record may expire, even if the broker is given a default retention: a payment may not be booked yet.
create() {
  sekali topic create --if-not-exists "$@" --set retention.ms=-1
}

# Create every topic that the worker writes to with this. worker.js says why it needs message ids.
output() {
  create "$@" --dedup 7d --set sekali.dedup.on.conflict=drop
}

# For a day, a payment that is sent again is dropped.
create "${p}payments" --partitions 2 --dedup 1d --set sekali.dedup.require.id=true
create "${p}sent-back"

output "${p}ledger" --partitions 2
output "${p}failed" "${p}unresolved" "${p}invalid"
