#!/bin/sh
# Creates the service's topics and its queue, on 127.0.0.1:9092 or at SEKALI_BOOTSTRAP.
set -e

sekali topic create "${PREFIX}payments" --partitions 2 --dedup 1d --set sekali.dedup.require.id=true
sekali topic create "${PREFIX}ledger" "${PREFIX}failed" "${PREFIX}paid" --partitions 2
sekali queue create "${PREFIX}payouts" --topic "${PREFIX}payments"
