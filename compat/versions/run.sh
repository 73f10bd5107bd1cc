#!/usr/bin/env bash
# Releases of four client libraries since 2021 against ../../sekali; see ../README.md. Needs a C compiler, a JDK and Maven.
#   arguments go to the program: -run REGEXP chooses other scenarios, for instance -run '^java-2.8.2/'
#   JAVA17=FILE   the java of a Java 17, if it is not Debian's
set -euo pipefail
export CGO_ENABLED=1 # for librdkafka
cd "$(dirname "$0")/.."
. ./workdir.sh compat-versions

# The SASL code of the Java clients up to 3.8 calls Subject.getSubject, which always throws on Java 25.
debian=(/usr/lib/jvm/java-17-openjdk-*/bin/java)
export JAVA17=${JAVA17:-${debian[0]}}
if [ ! -x "$JAVA17" ]; then
  echo "compat-versions: the old Java clients need Java 17: install openjdk-17-jre-headless, or set JAVA17 to its java" >&2
  exit 2
fi

releases=java,librdkafka,franz-go,sarama
maven() { { mvn -o -q -B -f java/pom.xml "$@" || mvn -q -B -f java/pom.xml "$@"; } >"$work/mvn.log" 2>&1; }
java_client() {
  [ -e "java/target/java-$1/kafka-clients-$1.jar" ] ||
    maven dependency:copy -Dartifact="org.apache.kafka:kafka-clients:$1" -DoutputDirectory="$PWD/java/target/java-$1"
  releases+=,java-$1
}
go_clients() {
  ./versions/go-clients.sh "$@"
  releases+=,librdkafka-$1,franz-go-$2,sarama-$3
}

maven compile
for release in 2.8.2 3.4.1 3.7.1 3.8.0 4.0.1; do java_client $release; done
go_clients 1.8.2 1.2.6 1.30.0
go_clients 2.3.0 1.14.0 1.38.1
go_clients 2.5.0 1.17.1 1.43.3
go build -o "$work/compat" .
echo "compat-versions: ready after $SECONDS s"

"$work/compat" -sekali "$PWD/../sekali" -dir "$work" -home "$PWD" -releases "$releases" \
  -run '/(stay|gzip|snappy|lz4|zstd|scram-sha-512|loop-abort)$' "$@" &
pid=$!
wait "$pid"
pid=
