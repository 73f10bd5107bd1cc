#!/usr/bin/env bash
# Builds the examples and the services of clients/, and runs the gauntlet. Arguments go to it, such as -run '^spring' -v.
# The logs of the latest run stay in target/run.
#   SEKALI=FILE   another daemon than that of `make build`
set -euo pipefail
daemon=$(realpath -e "${SEKALI:-$(dirname "$0")/../../sekali}")
cd "$(dirname "$0")/../.."
clients=compat/gauntlet/clients
target=$PWD/compat/gauntlet/target
rm -rf "$target/run" "$target/javascript"
mkdir -p "$target"/{bin,run,javascript}

ln -sf "$daemon" "$target/bin/sekali"
CGO_ENABLED=0 go build -C compat -o "$target/bin/" ./gauntlet ./gauntlet/clients
CGO_ENABLED=0 go build -C examples/go -o "$target/bin/payments" .
export PATH=$target/bin:$PATH

PYTHONPATH=$(compat/python.sh):examples/python
export PYTHONPATH

compat/node/packages.sh >"$target/npm.log" 2>&1 || { cat "$target/npm.log" >&2; exit 2; }
export JAVASCRIPT=$target/javascript
cp examples/javascript/{*.js,package.json} $clients/*.js "$JAVASCRIPT"
ln -s "$PWD/compat/node/node_modules" "$JAVASCRIPT"

if [ ! -e "$target/payments.jar" ] ||
  [ -n "$(find examples/spring/{pom.xml,src/main} $clients/*.{java,xml} -newer "$target/payments.jar")" ]; then
  rm -rf "$target/classes"
  MAVEN_OPTS=-XX:TieredStopAtLevel=1 mvn -q -B -f examples/spring dependency:build-classpath \
    -DincludeScope=runtime -Dmdep.outputFile="$target/libraries"
  javac -J-XX:TieredStopAtLevel=1 -parameters -cp "$(cat "$target/libraries")" -d "$target/classes" \
    examples/spring/src/main/java/payments/*.java $clients/*.java
  cp examples/spring/src/main/resources/* $clients/logback.xml "$target/classes"
  jar -cf "$target/payments.jar" -C "$target/classes" .

  # An archive of the loaded classes makes each start of Spring cheaper. Without input, the sender connects to nothing.
  java -XX:ArchiveClassesAtExit="$target/classes.jsa" -XX:TieredStopAtLevel=1 -XX:+UseSerialGC -Xlog:disable \
    -cp "$target/payments.jar:$(cat "$target/libraries")" payments.Application --spring.profiles.active=send </dev/null
fi
CLASSPATH=$target/payments.jar:$(cat "$target/libraries")
export CLASSPATH JDK_JAVA_OPTIONS="'-XX:SharedArchiveFile=$target/classes.jsa'"

exec gauntlet -dir "$target/run" "$@"
