#!/usr/bin/env bash
# The share of the daemon's CPU time, the kernel's included, that runs in one goroutine or under a node-wide lock.
#   serial.sh [NAME-REGEX]     needs ./sekali built from this source, curl, and TMPDIR on a disk
# TIME is the seconds profiled for each load, PORT the first of 12 free loopback ports, and
# KEEP a directory for profiles and logs.
set -euo pipefail
cd "$(dirname "$0")/../.."
only=${1:-.} seconds=${TIME:-20} port=${PORT:-23600}
work=$(mktemp -d)
stop() {
  # shellcheck disable=SC2046 # a list of process ids
  { kill -9 $(jobs -p) || true; wait; } 2>/dev/null
  rm -rf "$work"/node*
}
trap 'stop; rm -rf "$work"' EXIT
go build -o "$work/serial" ./bench/profile/serial
(umask 077 && ./sekali cluster secret >"$work/secret")

# serve NODES returns when they are ready.
serve() {
  local n cluster=()
  for n in $(seq "$1"); do
    [ "$1" = 1 ] || cluster=(--node "$n" --cluster-secret-file "$work/secret"
      --cluster "127.0.0.1:$((port + 6)),127.0.0.1:$((port + 8)),127.0.0.1:$((port + 10))")
    ./sekali serve --data "$work/node$n" --listen "127.0.0.1:$((port + n - 1))" --admin "127.0.0.1:$((port + n + 2))" \
      "${cluster[@]}" >"$work/node$n.log" 2>&1 &
  done
  for _ in $(seq 300); do
    sleep 0.1
    [ "$(cat "$work"/node*.log | grep -c ' is ready on ')" != "$1" ] || return 0
  done
  cat "$work"/node*.log >&2
  exit 1
}

# load NAME NODES FLAGS...: a table for `sekali bench produce` with records of 1 KiB. The nodes' profiles are added up.
load() {
  local name=$1 nodes=$2 n pid pids=() profile=${KEEP:-$work}/${1//[ ,]/-}
  shift 2
  [[ $name =~ $only ]] || return 0
  serve "$nodes"
  # A node that the others do not yet see live would get no leaderships.
  [ "$nodes" = 1 ] || ./sekali cluster status --wait 30s --bootstrap "127.0.0.1:$port" >/dev/null
  ./sekali topic create serial --partitions 128 --bootstrap "127.0.0.1:$port" >/dev/null
  ./sekali bench produce --bootstrap "127.0.0.1:$port" --topic serial --spread --warm-up 2s --duration "${seconds}s" \
    --json "$@" >"$work/result" &
  pids+=($!)
  sleep 2
  for n in $(seq "$nodes"); do
    curl -fsS --noproxy '*' -o "$profile.$n" "http://127.0.0.1:$((port + n + 2))/debug/pprof/profile?seconds=$seconds" &
    pids+=($!)
  done
  for pid in "${pids[@]}"; do wait "$pid"; done
  [ -z "${KEEP:-}" ] || sort "$work"/node*.log >"$profile-log"
  stop
  go tool pprof -traces -lines -unit ms "$profile".* >"$work/traces"
  awk -v name="$name" -v seconds="$seconds" -v nodes="$nodes" '
    sub(/.*"records_per_second": */, "") { rate = $0 + 0 }
    sub(/.*Total samples = /, "") { cores = $0 / 1000 / seconds / nodes }
    END { printf "## %s\n\n%.0f records a second, with %.2f cores a node.\n\n", name, rate, cores }
  ' "$work/result" "$work/traces"
  "$work/serial" <"$work/traces"
  echo
}

small=(--clients 64 --records-per-write 8)
heavy=(--clients 4 --records-per-write 2000)
load 'Small writes, one node' 1 "${small[@]}"
load 'Heavy load, one node' 1 "${heavy[@]}"
load 'Small writes, three nodes' 3 "${small[@]}"
load 'Heavy load, three nodes' 3 "${heavy[@]}"
