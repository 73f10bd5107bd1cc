#!/usr/bin/env bash
# This daemon against Apache Kafka 4.4.0: a differential of raw requests with every difference accounted for, the client
# scripts of run.sh against Kafka, Kafka's own tools against the daemon, Kafka's dump tool over its files, and data that
# moves from Kafka to the daemon and back. See README.md. Installs what it needs (as root, Debian); everything runs in a
# temporary directory on free ports and is gone in the end.
#   arguments go to the program: -phases REGEXP of differential|oauth|clients|compared|tools|dump|moved, -run REGEXP of scripts
set -euo pipefail
export CGO_ENABLED=1 # for librdkafka
cd "$(dirname "$0")"
. ./workdir.sh compat-kafka

began=$SECONDS
lib="$PWD/kafka/target/lib"
./kafka/libraries.sh
[ -x ../sekali ] || (cd .. && go build -o sekali ./cmd/sekali)
go vet ./kafka
go test ./kafka
go build -o "$work/kafka" ./kafka
echo "compat-kafka: ready after $((SECONDS - began)) s"

"$work/kafka" -lib "$lib" -dir "$work" -sekali "$PWD/../sekali" -clients "$PWD/run.sh" "$@" &
pid=$!
wait "$pid"
pid=
echo "compat-kafka: passed after $((SECONDS - began)) s"
