#!/usr/bin/env bash
# Transfers in a PostgreSQL table and a topic through kills at every step, see README.md.
#   CLIENTS='franz-go'   only these of franz-go, librdkafka, go-api and java
#   arguments            go to the checker: -run REGEXP chooses scenarios, for instance -run '^daemon/'
set -euo pipefail
export CGO_ENABLED=1 # for librdkafka
cd "$(dirname "$0")"
. ../workdir.sh example-postgres
chmod 711 "$work" # under root the server runs as the user postgres

server() { printf '%s\n' /usr/lib/postgresql/*/bin/initdb | sort -V | tail -n 1; }
initdb=$(server)
[ -x "$initdb" ] || initdb=$(command -v initdb || true)
if [ -z "$initdb" ]; then
  echo "example-postgres: PostgreSQL's server is not installed; on Debian: apt-get install postgresql" >&2
  exit 2
fi

check() {
  rm -rf "$work/data" "$work/postgres"
  "$work/check" -sekali ../../sekali -postgres "$(dirname "$(readlink -f "$initdb")")" -dir "$work" "$@" &
  pid=$!
  wait $pid
  pid=
}

go build -o "$work/" ./transfer ./goapi ./check
for client in ${CLIENTS:-franz-go librdkafka go-api java}; do
  echo "--- $client"
  case $client in
    go-api) program=("$work/goapi") ;;
    java)
      { mvn -o -q -B -f java/pom.xml compile || mvn -q -B -f java/pom.xml compile; } >"$work/mvn.log" 2>&1
      # The scenarios start some 140 JVMs. One scenario first archives the loaded classes, which must come from jars.
      jar cf "$work/transfer.jar" -C java/target/classes .
      java=(java -XX:TieredStopAtLevel=1 -XX:+UseSerialGC -Xlog:disable -cp "$work/transfer.jar:java/target/lib/*")
      check -run '^program/committed$' "${java[@]}" -XX:ArchiveClassesAtExit="$work/classes.jsa" Transfer >/dev/null
      program=("${java[@]}" -XX:SharedArchiveFile="$work/classes.jsa" Transfer)
      ;;
    *) program=("$work/transfer" -client "$client") ;;
  esac
  check "$@" "${program[@]}"
done
