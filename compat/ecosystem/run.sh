#!/usr/bin/env bash
# Kafka Connect with an exactly-once source and Flink's exactly-once sink against ../../sekali, which is killed while
# they write; see ../README.md. Needs a JDK and Maven. A regular expression as argument chooses pipelines by name.
set -euo pipefail
export CGO_ENABLED=1 # for librdkafka
cd "$(dirname "$0")"
work=$(mktemp -d "${TMPDIR:-/tmp}/ecosystem.XXXXXX")
trap 'status=$?; [ $status -eq 0 ] || tail -n 15 "$work"/*.log | cut -c1-240 >&2; rm -rf "$work"' EXIT
{ mvn -o -q -B compile || mvn -q -B compile; } >"$work/mvn.log" 2>&1
go build -o "$work/compat" ..
"$work/compat" ecosystem "$PWD/../../sekali" "$PWD" "$work" "${1:-}"
