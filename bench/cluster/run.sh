#!/usr/bin/env bash
# Three nodes of sekali, then three of Apache Kafka 4.4.0, on this machine: a table with targets. Arguments go to the
# program (-h lists them). Data lie in a temporary directory and are gone in the end.
set -euo pipefail
cd "$(dirname "$0")"
. ../../compat/workdir.sh bench-cluster

go build -o "$work/cluster" .
"$work/cluster" -sekali "$PWD/../../sekali" -kafka "$PWD/../../compat/kafka" -dir "$work" "$@" &
pid=$!
wait "$pid"
pid=
