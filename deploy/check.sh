#!/usr/bin/env bash
# Validates the chart and the Compose file with their own tools. Needs helm and Docker Compose, but no cluster or engine.
set -euo pipefail
cd "$(dirname "$0")"
. test/lib.sh
needs helm
plain() { helm template pay helm/sekali "$@"; }
secured() { plain -f test/secured.yaml "$@"; }
# renders TEXT COMMAND...
renders() { [[ $("${@:2}") == *"$1"* ]] || fail "${*:2}: no '$1'"; }

helm lint --strict helm/sekali
helm lint --strict helm/sekali --set nodes=5,antiAffinity.required=false,clusterSecret.existingSecret=mine
helm lint --strict helm/sekali -f test/secured.yaml
renders --set=log.segment.bytes=1073741824 plain --set-json 'settings={"log.segment.bytes":1073741824}'
renders '=advertised.listeners=SSL://a:1"' plain --set-json 'settings={"advertised.listeners":"SSL://a:1"}'
rejected nodes plain --set nodes=2
rejected replicas plain --set replicas=3

renders --set=listeners=SSL:// plain --set tls.existingSecret=mine
renders --set=listeners=SASL_PLAINTEXT:// plain --set auth.existingSecret=mine
renders '=super.users=User:admin;User:eve' secured --set-json 'settings={"super.users":"User:eve"}'
renders '"outside.test/hostname":"sekali-2.outside.test"' secured
renders EXTERNAL:PLAINTEXT plain --set 'external.addresses={a:1,a:2,[::1]:3},external.allowInsecure=true'
renders --set=sekali.security.remove=acls,logins plain --set removeSecurity=true
rejected 'settings has listeners' secured --set settings.listeners=PLAINTEXT://:9092
rejected 'needs tls and auth' secured --set tls.existingSecret=
rejected 'one for each' secured --set nodes=5
rejected sourceRanges secured --set external.type=NodePort
rejected 'needs auth.existingSecret' plain --set-json 'auth.users={"eve":[]}'
rejected topics secured --set-json 'auth.users={"eve":[{"producer":true,"topics":"a"}]}'

tiered() { plain --set tiering.url=s3://ledger/prod "$@"; }
renders =sekali.tier.credentials.file=/etc/sekali/tier/credentials tiered --set tiering.existingSecret=keys
renders 'key: ca.crt' tiered --set tiering.existingSecret=keys,tiering.caSecret=ca
renders serviceAccountToken tiered --set tiering.webIdentity.endpoint=https://sts.test,serviceAccountName=pay
renders StatefulSet plain --set tiering=null
rejected 'either existingSecret or' tiered

renders '"runAsUser":65532' plain
renders 'runAsUser: 65532' plain --set securityContext=null
renders '"runAsUser":10001' plain --set securityContext.runAsUser=10001
without_ids=$(secured --set securityContext.runAsUser=null,securityContext.runAsGroup=null,securityContext.fsGroup=null)
[[ $without_ids != *65532* ]] || fail "a pod keeps the id 65532"

renders 'port: 9194, endPort: 65535' plain
renders 'port: 9194, endPort: 9643' plain --set auth.existingSecret=mine
renders 'port: 9194, endPort: 9643' plain --set-json 'admin.allowFrom=[{"podSelector":{}}]'
for port in 9092 9094 8080; do renders "port: $port}" secured -s templates/networkpolicy.yaml; done
renders 'port: 9644}' plain -s templates/networkpolicy.yaml
[[ $(secured -s templates/networkpolicy.yaml --set admin=null) != *9644* ]] || fail "the admin port is open"

renders --set=listeners=SASL_SSL:// secured -s templates/trial.yaml
renders 'volumeMounts: [{"name":"file"}]' plain -s templates/trial.yaml \
  --set 'extraVolumes[0].name=file,extraVolumes[1].name=disk,extraVolumes[1].persistentVolumeClaim.claimName=mine' \
  --set 'extraVolumeMounts[0].name=file,extraVolumeMounts[1].name=disk,extraVolumeMounts[2].name=data'
renders 'updateStrategy: {"rollingUpdate":{"partition":2}}' plain --set updateStrategy.rollingUpdate.partition=2

export SEKALI_CLUSTER_SECRET=only-for-this-check
BUILDER=mine renders 'BUILDER: mine' compose -f compose.yaml config
SEKALI_CLUSTER_SECRET='' rejected 'sekali cluster secret' compose -f compose.yaml config --quiet
echo "the chart and the Compose file are valid"
