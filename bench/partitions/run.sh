#!/usr/bin/env bash
# Many partitions on one node, on a slow disk and on three nodes, beside Apache Kafka 4.4.0: a table with targets.
# Arguments go to the program (-h lists them). Needs strace. Data lie in a temporary directory and are gone in the end.
set -euo pipefail
cd "$(dirname "$0")"
. ../../compat/workdir.sh bench-partitions

go build -o "$work/partitions" .
"$work/partitions" -sekali "$PWD/../../sekali" -kafka "$PWD/../../compat/kafka" -dir "$work" "$@" &
pid=$!
wait "$pid"
pid=
