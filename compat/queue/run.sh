#!/usr/bin/env bash
# Fetches the stock clients and runs fuzz/cluster/queueclients. Arguments go to go test.
set -euo pipefail
cd "$(dirname "$0")/../.."
./compat/kafka/libraries.sh
# The Python package brings a librdkafka that has a share consumer.
version=2.16.0
python="$PWD/compat/queue/target/$version"
[ -d "$python/confluent_kafka" ] || python3 -m pip install --quiet --target "$python" "confluent-kafka==$version"
go test -count=1 -timeout 20m -v -parallel 3 ./fuzz/cluster/queueclients "$@" \
  -args -sekali "$PWD/sekali" -jars "$PWD/compat/kafka/target/lib" -python "$python"
