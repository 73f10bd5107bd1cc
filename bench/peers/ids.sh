#!/usr/bin/env bash
# Message ids beside NATS JetStream's Nats-Msg-Id at equal durability, and beside no ids: rates, and memory for each id.
#   ids.sh [ROUNDS [TURN]]     TURN is the time of one load; 3 rounds of 1s by default
set -euo pipefail
cd "$(dirname "$0")"
. ../../compat/workdir.sh bench-ids

(cd ../.. && go build -o "$work/sekali" ./cmd/sekali)
go build -o "$work/" . github.com/nats-io/nats-server/v2
"$work/peers" -ids -sekali "$work/sekali" -nats "$work/nats-server" -dir "$work" -rounds "${1:-3}" -turn "${2:-1s}" &
pid=$!
wait "$pid"
pid=
