#!/usr/bin/env bash
# Puts what pom.xml names into target/lib, unless it is there.
set -euo pipefail
cd "$(dirname "$0")"
exec ../kafka/libraries.sh .
