#!/usr/bin/env bash
# Puts Apache Kafka and its tools, as pom.xml names them, into target/lib, unless they are there. Needs a JDK and Maven.
# With a directory as argument, it does so for the pom.xml there.
set -euo pipefail
jdk=$(realpath "$(dirname "$0")/../jdk.sh")
cd "${1:-$(dirname "$0")}"
lib="$PWD/target/lib"
log=$(mktemp "${TMPDIR:-/tmp}/kafka-libraries.XXXXXX")
trap 'status=$?; [ $status -eq 0 ] || tail -n 20 "$log" >&2; rm -f "$log"' EXIT

copy=org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy-dependencies
jars() {
  mvn "$@" -q -B -f pom.xml "$copy" -DincludeScope=runtime -DoutputDirectory="$lib" >"$log" 2>&1
}
if ! cmp -s pom.xml "$lib/.pom.xml"; then
  "$jdk"
  rm -rf "$lib"
  jars -o || jars
  cp pom.xml "$lib/.pom.xml"
fi
