#!/usr/bin/env bash
# Installs the Node packages into the user's cache, once for each lock file, and links node_modules to them.
#
# Confluent's client is compiled against the local headers of Node, so nothing is fetched but packages. Nothing here
# measures a client's speed, so it is built unoptimised, in a third of the time.
set -euo pipefail
cd "$(dirname "$0")"
key=$({ node --version; cat package-lock.json; } | sha256sum | cut -c1-16)
cache=${XDG_CACHE_HOME:-$HOME/.cache}/sekali/node-$key

mkdir -p "$cache"
exec 9>"$cache/lock"
flock 9
if [ ! -e "$cache/installed" ]; then
  prefix=$(dirname "$(dirname "$(readlink -f "$(command -v node)")")")
  [ -e "$prefix/include/node/node.h" ] || { echo "install Node.js with its headers: $prefix/include has none" >&2; exit 2; }
  cp package.json package-lock.json "$cache"
  for compiler in gcc g++; do
    printf '#!/bin/sh\nexec %s "$@" -O0 -g0\n' $compiler >"$cache/$compiler-O0"
    chmod +x "$cache/$compiler-O0"
  done

  # conda-forge's librdkafka saves minutes of compiling the newer one that the client brings.
  library=$cache/librdkafka
  if command -v micromamba >/dev/null && micromamba create -q -y -p "$library" -c conda-forge librdkafka=2.14.1; then
    export BUILD_LIBRDKAFKA=0 CXXFLAGS="-I$library/include/librdkafka" LDFLAGS="-L$library/lib -Wl,-rpath,$library/lib"
  fi

  (
    cd "$cache"
    npm ci --engine-strict --ignore-scripts --no-audit --no-fund --no-update-notifier
    CC=$cache/gcc-O0 CXX=$cache/g++-O0 CKJS_LINKING=dynamic npm_config_nodedir=$prefix \
      npm explore @confluentinc/kafka-javascript -- node-pre-gyp rebuild --build-from-source
  )
  touch "$cache/installed"
fi

rm -rf node_modules
ln -s "$cache/node_modules" node_modules
