#!/usr/bin/env bash
# Prints the directory, for PYTHONPATH, that has Python's Kafka client. It is installed into the user's cache if it is
# not there. The package brings its own librdkafka, which has a share consumer.
set -euo pipefail
version=2.16.0
cache=${XDG_CACHE_HOME:-$HOME/.cache}/sekali/confluent-kafka-$version-$(python3 -c 'import sys; print(sys.implementation.cache_tag)')

mkdir -p "$cache"
exec 9>"$cache/lock"
flock 9
if [ ! -e "$cache/installed" ]; then
  python3 -m pip install --quiet --disable-pip-version-check --upgrade --target "$cache/lib" "confluent-kafka==$version" >&2
  touch "$cache/installed"
fi
echo "$cache/lib"
