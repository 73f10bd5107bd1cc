#!/usr/bin/env bash
# sekali beside Apache Kafka 4.4.0 and NATS JetStream on this machine, each in turn: a table and plots in bench/results.
# Builds and fetches what it needs; data lie in a temporary directory and are gone in the end.
#   run.sh ROUNDS small|full TURN [-only REGEXP -out DIR]     TURN is the time of one load, such as 3s
set -euo pipefail
cd "$(dirname "$0")"
. ../../compat/workdir.sh bench-peers

../../compat/kafka/libraries.sh
go build -o "$work/nats-server" github.com/nats-io/nats-server/v2
go test .
go build -o "$work/peers" .
mkdir "$work/data"
"$work/peers" -sekali "$PWD/../../sekali" -nats "$work/nats-server" -lib "$PWD/../../compat/kafka/target/lib" \
  -dir "$work/data" -out "$PWD/../results" -rounds "$1" -scale "$2" -turn "$3" "${@:4}" &
pid=$!
wait "$pid"
pid=
