#!/bin/sh
# Creates the service's topics, on 127.0.0.1:9092 or at SEKALI_BOOTSTRAP.
set -e

sekali topic create "${PREFIX}payments" --partitions 2 --dedup 1d --set sekali.dedup.require.id=true
sekali topic create "${PREFIX}failed" --partitions 2

# Without this window, two workers can book a payment twice. worker.js says why.
sekali topic create "${PREFIX}ledger" --partitions 2 --dedup 7d --set sekali.dedup.on.conflict=drop
