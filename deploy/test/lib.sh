# shellcheck shell=bash
# What the checks of shipped files share. Source it from the top of the repository.

fail() { echo "FAIL: $*" >&2; exit 1; }
ok() { echo "ok  $*"; }

needs() {
  local program
  for program; do command -v "$program" >/dev/null || fail "this check needs $program; see fuzz/README.md"; done
}

# same WHAT GOT WANT
same() { [ "$2" = "$3" ] || fail "$1: got '${2:0:500}', want '${3:0:500}'"; }

# rejected TEXT COMMAND...: the command fails and says TEXT. Its output is left in $said.
rejected() {
  if said=$("${@:2}" 2>&1); then fail "accepted: ${*:2}"; fi
  [[ $said == *"$1"* ]] || fail "${*:2}: no '$1' in: $said"
}

# eventually COMMAND...: repeats the command until it succeeds, for three minutes at most.
eventually() {
  local end=$((SECONDS + 180)) said
  until said=$("$@" 2>&1); do
    [ $SECONDS -lt $end ] || fail "$*: $said"
    sleep 1
  done
}

# isolate SCRIPT: runs the script again in namespaces of its own, with the directory $work. It has no route out, every
# port is free, and its processes and mounts end with it.
isolate() {
  if [ -z "${ISOLATED_IN:-}" ]; then
    [ "$(id -u)" = 0 ] || fail "this check needs root"
    needs unshare nsenter ip
    . compat/workdir.sh sekali-shipped
    ISOLATED_IN=$work unshare --net --mount --pid --mount-proc --kill-child "$1"
    exit
  fi
  work=$ISOLATED_IN
  trap 'exit 130' INT TERM
  unset {http,https,all}_proxy {HTTP,HTTPS,ALL}_PROXY "${!SEKALI_@}"
  umask 022
  mount -t tmpfs tmpfs /run
  ip link set lo up
}

# hosts NAMES...: after isolate, gives argument N (from 0) the network namespace hostN with the address 192.0.2.1N, to
# which its names resolve. The script itself is at 192.0.2.1.
hosts() {
  local n=0 names
  ip link add lan type bridge
  ip address add 192.0.2.1/24 dev lan
  ip link set lan up
  echo 127.0.0.1 localhost >"$work/hosts"
  for names; do
    ip netns add "host$n"
    ip link add "link$n" type veth peer name eth0 netns "host$n"
    ip link set "link$n" master lan up
    printf '%s\n' "address add 192.0.2.1$n/24 dev eth0" 'link set eth0 up' 'link set lo up' | ip -n "host$n" -batch -
    echo "192.0.2.1$n $names" >>"$work/hosts"
    n=$((n + 1))
  done
  mount --bind "$work/hosts" /etc/hosts
}

compose() {
  if docker compose version >/dev/null 2>&1; then docker compose "$@"; else docker-compose "$@"; fi
}
