#!/usr/bin/env bash
# Builds Containerfile at the last commit without a network: the builder image is this machine's /usr and Go. Then runs
# the image's command, as its user and on its files, alone and with the variables of each node in the Compose file.
set -euo pipefail
cd "$(dirname "$0")/../.."
. deploy/test/lib.sh
needs buildah go jq
isolate deploy/test/image.sh
export BUILDAH_ISOLATION=chroot
echo '{"default": [{"type": "insecureAcceptAnything"}]}' >"$work/policy.json"
policy=(--signature-policy "$work/policy.json")
buildah() { command buildah --root "$work/storage" --runroot /run/buildah --storage-driver vfs "$@"; }

build() {
  local builder root dir
  builder=$(buildah from scratch)
  root=$(buildah mount "$builder")
  for dir in bin lib lib64; do ln -s usr/$dir "$root/$dir"; done
  mkdir "$root/tmp"
  install -D -m 644 {,"$root"}/etc/ssl/certs/ca-certificates.crt
  buildah config --env PATH=/go/root/bin:/usr/bin --env GOCACHE=/go/cache --env GOMODCACHE=/go/mod "$builder"
  buildah commit "${policy[@]}" "$builder" builder
  git -c advice.detachedHead=false clone --quiet --depth 1 "file://$PWD" "$work/checkout"
  buildah build "${policy[@]}" --pull-never --build-arg BUILDER=builder -t sekali -v /usr:/usr:ro \
    -v "$(go env GOROOT):/go/root:ro" -v "$(go env GOMODCACHE):/go/mod:ro" -v "$(go env GOCACHE):/go/cache" "$work/checkout"
}

# within N COMMAND...: runs a command in container N.
within() { nsenter "--net=/run/netns/host$1" chroot --userspec "$user" "${roots[$1]}" "${@:2}"; }

# start N VARIABLE=VALUE...: makes container N and starts the image's command in it. $volume may name a directory of
# the image, which gets a file system of its own with that directory's owner, as a new volume does.
start() {
  roots[$1]=$(buildah mount "$(buildah from "${policy[@]}" --pull-never sekali)")
  cp /etc/hosts "${roots[$1]}/etc/"
  mount --mkdir -t proc proc "${roots[$1]}/proc"
  if [ -n "${volume:-}" ]; then
    mount -t tmpfs -o "$(stat -c uid=%u,gid=%g,mode=%a "${roots[$1]}$volume")" tmpfs "${roots[$1]}$volume"
  fi
  (for variable in "${@:2}"; do export "${variable?}"; done && within "$1" "${command[@]}") >"$work/node$1.log" 2>&1 &
}

build >"$work/build.log" 2>&1
config=$(buildah inspect --type image sekali | jq .OCIv1.config)
user=$(jq -r .User <<<"$config")
mapfile -t command < <(jq -r '.Entrypoint[], .Cmd[]' <<<"$config")
hosts single sekali1 sekali2 sekali3 broker bitnami openshift

start 0
same "the image's commit" "$(within 0 /usr/bin/sekali version --json | jq -r .revision)" \
  "$(git -C "$work/checkout" rev-parse HEAD)"
eventually grep -q ' is ready on ' "$work/node0.log"
seq 100 | within 0 /usr/bin/sekali produce payments -q --transaction
same "one container" "$(within 0 /usr/bin/sekali consume payments -e)" "$(seq 100)"
ok "the image builds, and serves as $user"

licences=${roots[0]}/usr/share/doc/sekali
cmp -s LICENSE "$licences/LICENSE" || fail "the image lacks sekali's licence"
grep -q franz-go "$licences/THIRD-PARTY-LICENSES" || fail "the image lacks the licences of the libraries"
ok "the image has the licences that must accompany the binary"

services=$(SEKALI_CLUSTER_SECRET=$(within 0 /usr/bin/sekali cluster secret) \
  compose -f deploy/compose.yaml config --format json | jq .services)
for n in 1 2 3; do
  mapfile -t variables < <(jq -r ".sekali$n.environment | to_entries[] | .key + \"=\" + .value" <<<"$services")
  start $n "${variables[@]}"
done
mapfile -t health < <(jq -r '.sekali1.healthcheck.test[1:][]' <<<"$services")
for n in 1 2 3; do eventually within $n "${health[@]}"; done
seq 200 | within 0 /usr/bin/sekali produce payments -q --transaction -b sekali1:9092
same "three containers" "$(within 0 /usr/bin/sekali consume payments -e -b sekali3:9092)" "$(seq 200)"
ok "Compose's three nodes form one cluster and pass their health checks"

# shellcheck disable=SC2016 # the backticks are Markdown's
sed -n '/^```yaml$/,/^```$/{/^```/!p}' docs/kafka-images.md >"$work/compose.yaml"
broker=$(compose -f "$work/compose.yaml" config --format json | jq .services.broker)
mapfile -t variables < <(jq -r '.environment | to_entries[] | .key + "=" + .value' <<<"$broker")
target=$(jq -r '.volumes[0].target' <<<"$broker")
volume=$target start 4 "${variables[@]}"
eventually grep -q ' is ready on ' "$work/node4.log"
seq 10 | within 0 /usr/bin/sekali produce payments -q -b broker:29092
same "a container with Kafka's variables" "$(within 4 /usr/bin/sekali consume payments -e)" "$(seq 10)"
[ -d "${roots[4]}$target/payments-0" ] || fail "the records are not on the volume at $target"
ok "the manual's Compose file for Kafka runs with the image, and its records are on its volume"

start 5 KAFKA_CFG_ADVERTISED_LISTENERS=PLAINTEXT://bitnami:9092 KAFKA_LOG_DIRS=/tmp/kraft-combined-logs
eventually grep -q ' is ready on ' "$work/node5.log"
seq 10 | within 0 /usr/bin/sekali produce payments -q -b bitnami:9092
[ -d "${roots[5]}/tmp/kraft-combined-logs/payments-0" ] || fail "the records are not in KAFKA_LOG_DIRS"
ok "the image follows Bitnami's variables, and KAFKA_LOG_DIRS"

user=10001:0 start 6
eventually grep -q ' is ready on ' "$work/node6.log"
ok "the image serves as any user of group 0"
