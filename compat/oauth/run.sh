#!/usr/bin/env bash
# Real clients with the tokens of a real provider; see fuzz/README.md. Needs a C compiler, a JDK, Maven and Node.js.
# With the argument keycloak, the provider is Keycloak (176 MB from Maven) and not npm's oidc-provider.
set -euo pipefail
export CGO_ENABLED=1 # for librdkafka
cd "$(dirname "$0")"
. ../workdir.sh compat-oauth

../kafka/libraries.sh
keycloak=
if [ "${1:-}" = keycloak ]; then
  version=26.7.3
  keycloak=$work/keycloak-$version
  mvn -q -B org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy -DoutputDirectory="$work" \
    -Dartifact=org.keycloak:keycloak-quarkus-dist:$version:tar.gz
  tar -xzf "$work"/keycloak-*.tar.gz -C "$work"
elif [ package-lock.json -nt node_modules/.package-lock.json ]; then
  npm ci --no-audit --no-fund
fi
go build -o target/oauth .
target/oauth -dir "$work" -keycloak "$keycloak" &
pid=$!
wait "$pid"
pid=
