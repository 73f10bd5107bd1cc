#!/bin/sh
# Runs three nodes on loopback until Ctrl-C or until one of them fails to start.
# Usage: cluster.sh SEKALI DIR [PORT]; clients use PORT and the two after it, peers the six from PORT+100,
# HTTP the three from PORT+200.
set -eu
sekali=$1 dir=$2 port=${3:-9092}
peers=127.0.0.1:$((port + 100)),127.0.0.1:$((port + 102)),127.0.0.1:$((port + 104))
clients=127.0.0.1:$port,127.0.0.1:$((port + 1)),127.0.0.1:$((port + 2))
pids=

stop() {
	trap '' INT TERM HUP
	# shellcheck disable=SC2086 # a list of process ids
	[ -z "$pids" ] || kill $pids 2>/dev/null || true
	wait
}
trap stop EXIT
trap 'echo; echo "Stopping the nodes."; exit 0' INT TERM HUP

[ -d "$dir" ] || { mkdir -p "$dir" && echo '*' >"$dir/.gitignore"; }
[ -s "$dir/secret" ] || (umask 077 && "$sekali" cluster secret >"$dir/secret")
unset SEKALI_CLUSTER_SECRET

flags() {
	echo "--listen 127.0.0.1:$((port + $1 - 1)) --admin 127.0.0.1:$((port + 551 + $1)) --cluster $peers --node $1" \
		"--http 127.0.0.1:$((port + 199 + $1))"
}
for n in 1 2 3; do
	: >"$dir/node$n.log"
	# shellcheck disable=SC2046 # flags are words
	"$sekali" serve --data "$dir/node$n" --cluster-secret-file "$dir/secret" $(flags $n) >>"$dir/node$n.log" 2>&1 &
	pids="$pids $!"
done

ready=0
while [ $ready -lt 3 ]; do
	sleep 0.1
	ready=0 n=0
	for pid in $pids; do
		n=$((n + 1))
		if ! kill -0 "$pid" 2>/dev/null; then
			echo "Node $n did not start:" >&2
			tail -n 5 "$dir/node$n.log" >&2
			exit 1
		fi
		if grep -q ' is ready on ' "$dir/node$n.log"; then ready=$((ready + 1)); fi
	done
done

# shellcheck disable=SC2086 # a list of process ids
set -- $pids
cat <<END
Three nodes serve $clients; data and logs are in $dir.
The console is at http://127.0.0.1:$((port + 200))/console, and on the next two ports for nodes 2 and 3.
In another terminal:

  export SEKALI_BOOTSTRAP=$clients
  $sekali cluster status
  echo hello | $sekali produce orders
  kill -9 $1    # node 1; the others are $2 and $3
  $sekali consume orders -e

To start node 1 again:

  $sekali serve --data "$dir/node1" --cluster-secret-file "$dir/secret" $(flags 1)

Ctrl-C stops the nodes that were started here.
END
wait
