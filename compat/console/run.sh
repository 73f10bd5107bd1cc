#!/usr/bin/env bash
# Loads every page of the console in headless Chromium while Java clients run; see ../README.md. Needs a JDK, Node.js
# and Chromium (on PATH, or in $CHROMIUM). Screenshots go to target/. $KAFKA_LIB may name a directory of Kafka's jars,
# $PARTS one of single, search, queues, notices and cluster.
set -euo pipefail
cd "$(dirname "$0")"
chromium=${CHROMIUM:-$(command -v chromium || command -v chromium-browser || command -v google-chrome || true)}
[ -n "$chromium" ] || { echo "console: no Chromium found; install it, or set CHROMIUM to its path" >&2; exit 2; }
[ -n "${KAFKA_LIB:-}" ] || ../kafka/libraries.sh
[ -d node_modules ] || npm ci --no-audit --no-fund --silent
# shellcheck source=../workdir.sh
source ../workdir.sh console
mkdir -p target
node check.js "${SEKALI:-$PWD/../../sekali}" "${KAFKA_LIB:-$PWD/../kafka/target/lib}" "$chromium" "$work" &
pid=$!
wait "$pid"
