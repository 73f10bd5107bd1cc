#!/usr/bin/env bash
# Switches and promotions of a mirror under real clients and kills; see fuzz/README.md. Needs a C compiler, and for
# the rounds kafka/ and pool/ a JDK, Maven and openssl. Arguments go to the program; -h lists them.
set -euo pipefail
export CGO_ENABLED=1 # for librdkafka
cd "$(dirname "$0")"
go test .
go build -o target/mirror .
exec target/mirror "$@"
