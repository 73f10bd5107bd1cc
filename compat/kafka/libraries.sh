#!/usr/bin/env bash
# Puts Apache Kafka and its tools, as pom.xml names them, into target/lib, unless they are there. Installs a JDK and Maven
# where they are missing (as root, Debian). With a directory as argument, it does so for the pom.xml there.
set -euo pipefail
cd "${1:-$(dirname "$0")}"
lib="$PWD/target/lib"
log=$(mktemp "${TMPDIR:-/tmp}/kafka-libraries.XXXXXX")
trap 'status=$?; [ $status -eq 0 ] || tail -n 20 "$log" >&2; rm -f "$log"' EXIT

packages=
command -v java >/dev/null || packages="default-jdk-headless"
command -v mvn >/dev/null || packages="$packages maven"
if [ -n "$packages" ]; then
  echo "kafka: installing $packages"
  export DEBIAN_FRONTEND=noninteractive
  apt-get update -qq
  apt-get install -y -qq --no-install-recommends $packages >"$log" 2>&1
fi

copy=org.apache.maven.plugins:maven-dependency-plugin:3.8.1:copy-dependencies
jars() {
  mvn "$@" -q -B -f pom.xml "$copy" -DincludeScope=runtime -DoutputDirectory="$lib" >"$log" 2>&1
}
if ! cmp -s pom.xml "$lib/.pom.xml"; then
  rm -rf "$lib"
  jars -o || jars
  cp pom.xml "$lib/.pom.xml"
fi
