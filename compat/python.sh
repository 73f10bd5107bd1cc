#!/usr/bin/env bash
# Prints the directory, for PYTHONPATH, that has Python's Kafka clients. They are installed into the user's cache if
# they are not there. confluent-kafka brings its own librdkafka, which has a share consumer.
# Needs Python 3.15 or later with pip.
set -euo pipefail
cd "$(dirname "$0")"
requirements=gauntlet/clients/requirements.txt
key=$({ python3 --version; cat $requirements ../examples/python/requirements.txt; } | sha256sum | cut -c1-16)
cache=${XDG_CACHE_HOME:-$HOME/.cache}/sekali/python-$key

mkdir -p "$cache"
exec 9>"$cache/lock"
flock 9
if [ ! -e "$cache/installed" ]; then
  python3 -m pip install --quiet --disable-pip-version-check --upgrade --target "$cache/lib" -r $requirements >&2
  touch "$cache/installed"
fi
echo "$cache/lib"
