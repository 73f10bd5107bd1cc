#!/usr/bin/env bash
# Puts Apache Kafka, Kafka Streams and the compiled Java files into target/lib, unless they are there.
set -euo pipefail
cd "$(dirname "$0")"
../kafka/libraries.sh .
if [ Count.java -nt target/lib/count.jar ] || [ Pool.java -nt target/lib/count.jar ]; then
  rm -rf target/classes target/*.jsa # a class archive is valid only for the jars that it was made from
  javac -proc:none -cp 'target/lib/*' -d target/classes Count.java Pool.java
  jar cf target/lib/count.jar -C target/classes .
fi
