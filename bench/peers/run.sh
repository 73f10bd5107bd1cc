#!/usr/bin/env bash
# sekali beside Apache Kafka 4.4.0 and NATS JetStream on this machine, each in turn: a table and plots in bench/results.
# Builds and fetches what it needs; data lie in a temporary directory and are gone in the end.
#   run.sh ROUNDS small|full TURN [-only REGEXP -out DIR]     TURN is the time of one load, such as 3s
set -euo pipefail
cd "$(dirname "$0")/../.."
. compat/workdir.sh bench-peers

compat/kafka/libraries.sh
go test -C bench/peers .
go build -C bench/peers -o "$work/" . github.com/nats-io/nats-server/v2
"$work/peers" -nats "$work/nats-server" -lib compat/kafka/target/lib \
  -dir "$work" -out bench/results -rounds "$1" -scale "$2" -turn "$3" "${@:4}" &
pid=$!
wait "$pid"
pid=
