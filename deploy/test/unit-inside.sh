#!/usr/bin/env bash
# The part of unit.sh that runs in the container. It changes users, units and addresses.
set -euo pipefail
cd /opt
. ./lib.sh
trap '[ $? = 0 ] || journalctl -u sekali -n 30 --no-pager' EXIT
shows() { [ "$(systemctl show sekali --value -p "$1")" = "$2" ]; }

sh preinstall.sh
install -m 640 -g sekali server.properties /etc/sekali/
sh postinstall.sh >/dev/null
systemctl start sekali
seq 100 | ./sekali produce payments -q --transaction
systemctl kill --signal KILL sekali
eventually shows NRestarts 1
eventually shows ActiveState active
same "after a kill" "$(./sekali consume payments -e)" "$(seq 100)"
systemctl stop sekali
shows Result success || fail "the daemon did not stop cleanly"
ok "the unit starts, commits a transaction, restarts after a kill and stops"

# The unit runs the second node of three, and has only its address to tell that by.
nodes=192.0.2.1,192.0.2.2,192.0.2.3
ip netns add others
ip link add eth0 type veth peer name eth0 netns others
printf '%s\n' 'address add 192.0.2.2/24 dev eth0' 'link set eth0 up' | ip -batch -
printf '%s\n' 'address add 192.0.2.'{1,3}'/24 dev eth0' 'link set '{eth0,lo}' up' | ip -n others -batch -
./sekali cluster secret | install -m 640 -g sekali /dev/stdin /etc/sekali/secret
for n in 1 3; do
  nsenter --net=/run/netns/others ./sekali serve --data node$n --listen 192.0.2.$n:9092 --admin none --cluster $nodes \
    --cluster-secret-file /etc/sekali/secret >node$n.log 2>&1 &
done
printf '%s\n' log.dir=/var/lib/sekali/node listeners=PLAINTEXT://0.0.0.0:9092 sekali.cluster.nodes=$nodes \
  sekali.cluster.secret.file=/etc/sekali/secret >/etc/sekali/server.properties
systemctl start sekali
eventually ./sekali cluster status
for port in 9192 9193; do
  read -r _ _ _ address _ < <(ss -Hltn sport = $port)
  same "where the node listens" "$address" 192.0.2.2:$port
done
seq 100 | ./sekali produce payments -q --transaction
systemctl restart sekali
eventually ./sekali cluster status
same "on a cluster" "$(./sekali consume payments -e)" "$(seq 100)"
ok "a cluster's node finds itself by its address, and opens its peer ports only there"
