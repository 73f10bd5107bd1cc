#!/usr/bin/env bash
# Validates the chart and the Compose file with their own tools. Needs helm and Docker Compose, but no cluster or engine.
set -euo pipefail
cd "$(dirname "$0")"
compose=(docker compose)
"${compose[@]}" version >/dev/null 2>&1 || compose=(docker-compose)

rejected() {
  if "$@" >/dev/null 2>&1; then
    echo "accepted, but should be rejected: $*" >&2
    exit 1
  fi
}

helm lint --strict helm/sekali
helm lint --strict helm/sekali --set nodes=5,antiAffinity.required=false,clusterSecret.existingSecret=mine
helm template pay helm/sekali --set-json 'settings={"log.segment.bytes":1073741824}' |
  grep -F -- '--set=log.segment.bytes=1073741824' >/dev/null
rejected helm template pay helm/sekali --set nodes=2
rejected helm template pay helm/sekali --set replicas=3

SEKALI_CLUSTER_SECRET=only-for-this-check "${compose[@]}" -f compose.yaml config --quiet
rejected env SEKALI_CLUSTER_SECRET= "${compose[@]}" -f compose.yaml config --quiet
echo "the chart and the Compose file are valid"
