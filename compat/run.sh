#!/usr/bin/env bash
# The same script through seven Kafka clients, see README.md. Installs what it needs (as root, Debian), starts ../sekali
# on a free port with a temporary directory and removes both in the end.
#   BOOTSTRAP=HOST:PORT   use the broker that listens there, and do not start one
#   arguments             go to the program: -run REGEXP chooses scenarios, for instance -run '^java/'
#   -prepare              only install and build
set -euo pipefail
export CGO_ENABLED=1 # for librdkafka
set -m # background jobs are process groups: what they started ends with them
cd "$(dirname "$0")"
work=$(mktemp -d "${TMPDIR:-/tmp}/compat.XXXXXX")
pids=()

finish() {
  status=$?
  trap - EXIT
  for pid in "${pids[@]}"; do kill -- "-$pid" 2>/dev/null || true; done
  wait
  if [ $status -ne 0 ]; then tail -n 40 "$work"/sekali.log "$work"/guarded/sekali.log >&2 2>/dev/null || true; fi
  rm -rf "$work"
  exit $status
}
trap finish EXIT
trap 'exit 130' INT
trap 'exit 143' TERM

# missing names the Debian packages that are not there, by the command or the file each one brings.
missing() {
  while read -r package need; do
    case $need in
      /*) [ -e "$need" ] || echo "$package" ;;
      *) command -v "$need" >/dev/null || echo "$package" ;;
    esac
  done <<'LIST'
gcc gcc
g++ g++
make make
libssl-dev /usr/include/openssl/ssl.h
zlib1g-dev /usr/include/zlib.h
libzstd-dev /usr/include/zstd.h
LIST
  [ -n "$(find /usr/include -path '*curl/curl.h' -print -quit)" ] || echo libcurl4-openssl-dev
}

./jdk.sh
packages=$(missing)
if [ -n "$packages" ]; then
  echo "compat: installing" $packages
  export DEBIAN_FRONTEND=noninteractive
  apt-get update -qq
  apt-get install -y -qq --no-install-recommends $packages >"$work/apt.log" 2>&1 || { cat "$work/apt.log" >&2; exit 2; }
fi

java_program() { mvn -o -q -B -f java/pom.xml compile || mvn -q -B -f java/pom.xml compile; }

began=$SECONDS
./node/packages.sh >"$work/npm.log" 2>&1 &
node=$!
pids+=($node)
go vet . ./client ./corpus ./gauntlet/... ./record
go test . ./gauntlet
go build -o "$work/compat" .
java_program >"$work/mvn.log" 2>&1 || { cat "$work/mvn.log" >&2; exit 2; }
./kafka/libraries.sh # for kafka-topics
wait $node || { cat "$work/npm.log" >&2; exit 2; }
echo "compat: ready after $((SECONDS - began)) s"
[ "${1:-}" != -prepare ] || exit 0

# The manual's loop in Python. The test would skip the page without the client, which must not pass here. It is built
# without cgo, like the other tests of its package, so that it shares their compiled packages.
python_page() {
  local client
  client=$(./python.sh)
  PYTHONPATH=$client CGO_ENABLED=0 go test -C .. -tags synctests -vet=off -count=1 -v ./cmd/sekali -run '^TestGuides$/^transactions$' |
    tee "$work/python.out"
  grep -q -e '--- PASS: TestGuides/transactions' "$work/python.out"
}

pids=()
page=
if [ -z "${BOOTSTRAP:-}" ] && [[ $* =~ ^(-part)?$ ]]; then
  python_page >"$work/python.log" 2>&1 &
  page=$!
  pids+=($page)
fi

if [ -n "${BOOTSTRAP:-}" ]; then
  broker=(-bootstrap "$BOOTSTRAP")
else
  broker=(-sekali "$PWD/../sekali")
fi
"$work/compat" "${broker[@]}" -dir "$work" -home "$PWD" "$@" &
scenarios=$!
pids+=($scenarios)
wait $scenarios

if [ -n "$page" ]; then
  wait $page || { cat "$work/python.log" >&2; exit 1; }
  echo "compat: the Python program of docs/transactions.md passed"
fi

if [ -z "${BOOTSTRAP:-}" ] && [ $# = 0 ]; then
  ./gauntlet/run.sh &
  pids=($!)
  wait $!
fi
