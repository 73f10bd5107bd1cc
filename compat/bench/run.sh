#!/usr/bin/env bash
# Short for `make bench-kafka`: run.sh [ROUNDS [SECONDS]]
exec make -C "$(dirname "$0")/../.." bench-kafka ARGS="-rounds ${1:-7} -turn ${2:-5}s"
