#!/usr/bin/env bash
# Fetches the stock clients and runs fuzz/cluster/queueclients. Arguments go to go test.
set -euo pipefail
cd "$(dirname "$0")/../.."
./compat/kafka/libraries.sh
python=$(./compat/python.sh)
go test -tags synctests -count=1 -timeout 20m -v -parallel 3 ./fuzz/cluster/queueclients "$@" \
  -args -sekali "$PWD/sekali" -jars "$PWD/compat/kafka/target/lib" -python "$python"
