#!/bin/sh
# Creates the topics of balance_worker.py. It fails if the input exists, so that it never puts an empty topic in place of
# lost balances. The number of partitions must be HOMES of that program.
set -eu
export SEKALI_BOOTSTRAP="${BROKERS:-127.0.0.1:9092}"
p=${PREFIX:-}

sekali topic create "${p}movements" --partitions 4 --dedup 1d --set retention.ms=-1
sekali topic create "${p}balances" --partitions 4 --set cleanup.policy=compact --set sekali.protected=true \
  --set segment.bytes=33554432 # compaction leaves the last segment alone, so a small one keeps a load short
sekali topic create "${p}outcomes" --set retention.ms=-1
