#!/usr/bin/env bash
# Loads every page of the console in headless Chromium while Java clients run; see ../README.md. Needs Node.js and
# Chromium (on PATH, or in $CHROMIUM). Screenshots go to target/. $PARTS may name some of the parts in check.js. Only the
# part "single" needs a JDK and Kafka's jars, whose directory $KAFKA_LIB may name.
set -euo pipefail
cd "$(dirname "$0")"
chromium=${CHROMIUM:-$(command -v chromium || command -v chromium-browser || command -v google-chrome || true)}
[ -n "$chromium" ] || { echo "console: no Chromium found; install it, or set CHROMIUM to its path" >&2; exit 2; }
[[ -n ${KAFKA_LIB:-} || ${PARTS:-single} != *single* ]] || ../kafka/libraries.sh
[ -d node_modules ] || npm ci --no-audit --no-fund --silent
# shellcheck source=../workdir.sh
source ../workdir.sh console
mkdir -p target
node check.js "${SEKALI:-$PWD/../../sekali}" "${KAFKA_LIB:-$PWD/../kafka/target/lib}" "$chromium" "$work" &
pid=$!
wait "$pid"
