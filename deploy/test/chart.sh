#!/usr/bin/env bash
# Takes the chart through a cluster's life on Kubernetes' own API server and controllers, with kubelet.py running the
# pods. It begins with the first released chart and with a released daemon, which $RELEASED names.
set -euo pipefail
cd "$(dirname "$0")/../.."
. deploy/test/lib.sh
needs etcd kube-apiserver kube-controller-manager kubectl helm python3 openssl curl jq
isolate deploy/test/chart.sh
unset "${!HELM_@}"
export KUBECONFIG=$work/kubeconfig KUBECACHEDIR=$work/cache
chart=deploy/helm/sekali domain=sekali-nodes.pay.svc.cluster.local
inside=sekali-0.$domain:9092,sekali-1.$domain:9092

start_control_plane() {
  openssl genrsa -out "$work/accounts.key" 2048
  echo test,admin,admin,system:masters >"$work/tokens"
  etcd --data-dir "$work/etcd" --unsafe-no-fsync --log-level error >"$work/etcd.log" 2>&1 &
  kube-apiserver --etcd-servers http://127.0.0.1:2379 --cert-dir "$work/api" --bind-address 127.0.0.1 \
    --advertise-address 192.0.2.1 --service-cluster-ip-range 198.51.100.0/24 --token-auth-file "$work/tokens" \
    --service-account-key-file "$work/accounts.key" --service-account-signing-key-file "$work/accounts.key" \
    --service-account-issuer test --watch-cache=false --disable-admission-plugins ServiceAccount >"$work/api.log" 2>&1 &
  kubectl config set-cluster test --server https://127.0.0.1:6443 --certificate-authority "$work/api/apiserver.crt"
  kubectl config set-credentials test --token test
  kubectl config set-context test --cluster test --user test --namespace pay
  kubectl config use-context test
  eventually kubectl get --raw /readyz
  kube-controller-manager --kubeconfig "$KUBECONFIG" --leader-elect=false --secure-port 0 \
    --controllers statefulset,job,disruption,garbagecollector,endpointslice,pvc-protection >"$work/controllers.log" 2>&1 &
  kubectl create -f - <<END
apiVersion: v1
kind: List
items:
  - {apiVersion: v1, kind: Namespace, metadata: {name: pay, labels: {pod-security.kubernetes.io/enforce: restricted}}}
  - {apiVersion: v1, kind: Node, metadata: {name: machine}}
  - {apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: disk}, provisioner: test, allowVolumeExpansion: true}
END
  python3 deploy/test/kubelet.py "$work" >"$work/kubelet.log" 2>&1 &
}

# image TAG BINARY <SETTINGS
image() {
  install -D "$2" "$work/images/$1/usr/bin/sekali"
  install -D -m 644 /dev/stdin "$work/images/$1/etc/sekali/server.properties"
  cp /etc/hosts "$work/images/$1/etc/"
}

# holds FILTER OBJECT...: the jq filter is true of what kubectl gets.
holds() { kubectl get "${@:2}" -o json | jq -e "$1" >/dev/null; }
upgrade() { helm upgrade sekali $chart --reuse-values "$@" >>"$work/helm.log"; }
pod_ids() { kubectl get pods -l app.kubernetes.io/name=sekali -o 'jsonpath={.items[*].metadata.uid}'; }
settled() {
  eventually holds '.status.observedGeneration == .metadata.generation and
    ([.status | .replicas, .updatedReplicas, .availableReplicas] == [3, 3, 3])' statefulset sekali
}
has_payments() { same "$1" "$(./sekali consume payments -e -b "$inside")" "$(seq 100)"; }

from_the_release() {
  git archive a2ef75b $chart | tar -x -C "$work"
  helm install sekali "$work/$chart" --set image.tag=released,storage.className=disk,storage.size=1024Gi >"$work/helm.log"
  settled
  seq 100 | ./sekali produce payments -q --transaction -b "$inside"

  touch "$work/down/sekali-0"
  eventually holds '.status.currentHealthy == 2 and .status.disruptionsAllowed == 0' pdb sekali
  rejected 'not ready: sekali-0.' upgrade --set image.tag=new
  holds '.metadata.generation == 1' statefulset sekali || fail "the rejected upgrade changed the StatefulSet"
  upgrade --set image.tag=new,skipUpgradeCheck=true --dry-run=server
  rm "$work/down/sekali-0"
  settled
  ok "an upgrade is rejected while a node is down"

  rejected sekali-trial upgrade --set image.tag=mistyped --timeout 10s
  rejected sekali-trial upgrade --set image.tag=new --set-json 'settings={"log.retention.hour":1}' --timeout 30s
  grep -q 'unknown setting log.retention.hour' "$work"/sekali-trial-*.log || fail "the trial does not name the setting"
  rejected 'tls-combined.pem of the secret mistyped' upgrade --set image.tag=new,tls.existingSecret=mistyped
  holds '.metadata.generation == 1' statefulset sekali || fail "an upgrade that cannot start changed the StatefulSet"
  ok "an upgrade with a mistyped image, setting or secret stops no node"

  upgrade --set image.tag=mistyped,skipUpgradeCheck=true
  eventually holds '.spec.containers[0].image == "sekali:mistyped" and .spec.nodeName' pod sekali-2
  upgrade --set image.tag=new,http.enabled=true,skipUpgradeCheck=false,updateStrategy.rollingUpdate.partition=2
  eventually holds '.status.updatedReplicas == 1 and .status.availableReplicas == 3' statefulset sekali
  holds '.spec.containers[0].image == "sekali:released"' pod sekali-1 || fail "the update went past its partition"
  upgrade --set updateStrategy.rollingUpdate.partition=0
  settled
  has_payments "after the upgrade"
  same "HTTP by the Service's name" "$(curl -sS http://sekali.pay:8080/v1/topics/payments | jq -r .name)" payments
  ok "the released chart upgrades with its values, also after a mistyped image"
}

grow_volumes() {
  local before
  before=$(pod_ids)
  kubectl patch pvc data-sekali-{0,1,2} --subresource status -p '{"status":{"phase":"Bound"}}' >/dev/null
  rejected 'cannot shrink' upgrade --set storage.size=1T
  rejected 'repeat the upgrade' upgrade --set storage.size=2Ti
  grep '^  kubectl ' <<<"$said" | bash -e >/dev/null
  upgrade --set storage.size=2Ti
  settled
  holds '[.items[].spec.resources.requests.storage] == ["2Ti", "2Ti", "2Ti"]' pvc || fail "the claims have not grown"
  same "pods after growing" "$(pod_ids)" "$before"
  ok "the printed steps grow the volumes and restart no pod"
}

keep_the_number() {
  rejected 'founded with 3' upgrade --set nodes=5
  helm uninstall sekali >>"$work/helm.log"
  eventually holds '.items == []' pods
  rejected 'founded with 3' helm install sekali $chart --set nodes=5
  kubectl delete configmap sekali-founders >/dev/null # the released chart leaves only the claims
  rejected 'founded with 3' helm install sekali $chart --set nodes=5
  helm install sekali $chart --set image.tag=new >>"$work/helm.log"
  settled
  has_payments "after reinstalling"
  ok "kept volumes serve three nodes again, and are denied to five"
}

# as USER ARGS...: runs a command of sekali from outside.
as() {
  printf '%s\n' bootstrap.servers=sekali-1.outside.test:9094 security.protocol=SASL_SSL "ssl.ca.location=$work/ca.crt" \
    sasl.mechanism=SCRAM-SHA-256 "sasl.username=$1" "sasl.password=secret of $1" >"$work/$1.properties"
  ./sekali "${@:2}" --command-config "$work/$1.properties"
}

turn_on_security() {
  openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=sekali -keyout "$work/tls.key" -out "$work/ca.crt" \
    -addext "subjectAltName=DNS:*.$domain,DNS:sekali.pay,DNS:*.outside.test" 2>/dev/null
  cat "$work/tls.key" "$work/ca.crt" >"$work/tls-combined.pem"
  kubectl create secret generic certificate --from-file "$work/tls-combined.pem" --from-file "$work/ca.crt" >/dev/null
  # A password from a file usually ends with a line feed.
  kubectl create secret generic passwords --from-literal admin=$'secret of admin\n' \
    --from-literal checkout='secret of checkout' --from-literal ledger=$'secret of ledger\n' >/dev/null
  upgrade -f deploy/test/secured.yaml
  settled
  seq 101 200 | as checkout produce payments -q --transactional-id checkout
  same "read from outside" "$(as ledger consume payments -e -g ledger)" "$(seq 200)"
  rejected AUTHORIZATION_FAILED as ledger produce payments <<<1
  rejected SASL_AUTHENTICATION_FAILED as stranger topic list
  same "advertised outside" "$(as admin cluster status --json | jq -r '.nodes[].address')" \
    "$(printf 'sekali-%d.outside.test:9094\n' 0 1 2)"
  for n in 0 1 2; do
    eventually holds "[.items[] | .endpoints[]?.addresses[], .ports[]?.port] == [\"192.0.2.1$n\", 9094]" \
      endpointslices -l "kubernetes.io/service-name=sekali-$n-external"
  done
  eventually holds '[.items[].ports[]?.port] | unique == [8080, 9092]' endpointslices -l kubernetes.io/service-name=sekali
  local get=(curl -sS -o /dev/null -w '%{http_code}' --cacert "$work/ca.crt" https://sekali.pay:8080/v1/topics/payments)
  same "HTTPS without a login" "$("${get[@]}")" 401
  same "HTTPS with a login" "$("${get[@]}" -u 'ledger:secret of ledger')" 200
  upgrade --set 'external.type=NodePort,external.addresses={a:30090,a:30091,a:30092}' --set-json 'external.sourceRanges=[]'
  holds '.spec.ports[0].nodePort == 30091' service sekali-1-external || fail "no node port"
  settled
  ok "TLS, users, ACLs, HTTPS and addresses for outside"
}

keep_security() {
  local before
  before=$(pod_ids)
  rejected 'turn off ACLs and TLS and logins.' helm upgrade sekali $chart --set image.tag=new
  rejected 'turn off TLS.' upgrade --set tls.existingSecret=,external.allowInsecure=true
  helm upgrade sekali $chart --set image.tag=new,removeSecurity=true --dry-run=server >>"$work/helm.log"
  same "pods after the rejected upgrades" "$(pod_ids)" "$before"
  ok "an upgrade that would turn security off is rejected"
}

# The node ports of turn_on_security lead nowhere.
admin() { as admin "$@" -b "$inside"; }

remove_a_user() {
  echo secret >"$work/password"
  admin user set by-hand --password-file "$work/password" >/dev/null
  admin acl add --principal User:ledger --producer --topic unlisted >/dev/null
  helm get values sekali -o json | jq 'del(.auth.users.checkout)' >"$work/values.json"
  helm upgrade sekali $chart -f "$work/values.json" >>"$work/helm.log"
  same "users" "$(admin user list --json | jq -r '.[].user' | xargs)" "admin by-hand ledger"
  same "principals with ACLs" "$(admin acl list --json | jq -r '[.[].principal] | unique[]')" User:ledger
  same "ACLs that the values lack" "$(admin acl list --topic unlisted --json | jq length)" 0
  ok "a user or an ACL that leaves the values is deleted"
}

replace_disk() {
  kubectl delete pvc/data-sekali-1 pod/sekali-1 --timeout 3m >/dev/null
  settled
  same "after replacing a disk" "$(as ledger consume payments -e -b "$inside")" "$(seq 200)"
  as admin cluster status --wait 2m -b "$inside" >"$work/status.log"
  ok "a node with a new volume catches up"
}

hosts "sekali-0.$domain sekali-0.outside.test sekali.pay" "sekali-1.$domain sekali-1.outside.test" \
  "sekali-2.$domain sekali-2.outside.test" job
mkdir "$work/down"
git show a2ef75b:packaging/container.properties | image released "${RELEASED:?run make chart-check}"
image new sekali <packaging/container.properties
start_control_plane >/dev/null
from_the_release
grow_volumes
keep_the_number
turn_on_security
keep_security
remove_a_user
replace_disk
