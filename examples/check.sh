#!/usr/bin/env bash
# Copies each example out of the checkout, and runs its linter, type checker and tests there, all examples at once.
# Arguments choose folders. Each needs the tools that its README names.
# `make lint` has the Go example's linter.
#   SEKALI=FILE   another daemon than that of `make build`
set -euo pipefail
checkout=$(realpath "$(dirname "$0")/..")
daemon=$(realpath -e "${SEKALI:-$checkout/sekali}")
clients=$checkout/compat/gauntlet/clients # these build on the examples, and are checked with them
[ $# -gt 0 ] || set -- spring python javascript go

check_python() {
  make lint test
  cp "$clients"/*.py .
  .venv/bin/ruff check
  .venv/bin/mypy --ignore-missing-imports .
}

check_spring() {
  "$checkout/compat/jdk.sh"
  export JAVA_TOOL_OPTIONS='-XX:TieredStopAtLevel=1 -XX:+UseSerialGC' # short runs need no optimiser
  cp "$clients"/*.java src/test/java/payments
  mvn -q -B -Dmaven.compiler.failOnWarning checkstyle:check package
}

check_javascript() {
  npm ci --engine-strict --ignore-scripts --no-audit --no-fund --no-update-notifier
  npm run lint
  npm test
  cp "$clients"/*.js .
  npm exec eslint
}

check_go() {
  make test SEKALI="$checkout"
}

for example; do
  declare -F "check_$example" >/dev/null || { echo "examples: there is no example $example" >&2; exit 2; }
done

work=$(mktemp -d "${TMPDIR:-/tmp}/examples.XXXXXX")
set -m # each check is a process group, so what it started ends with it
trap 'for job in $(jobs -pr); do kill -- "-$job"; done; wait; rm -rf "$work"' EXIT
mkdir "$work/bin"
ln -s "$daemon" "$work/bin/sekali"
export PATH=$work/bin:$PATH

declare -A checks
for example; do
  tar -C "$checkout/examples" -c --exclude={.venv,node_modules,target,'.*_cache',__pycache__} "$example" | tar -C "$work" -x
  (
    cd "$work/$example"
    "check_$example"
  ) </dev/null >"$work/$example.log" 2>&1 &
  checks[$example]=$!
done

status=0
for example; do
  if wait "${checks[$example]}"; then
    echo "ok   $example"
  else
    tail -n 100 "$work/$example.log"
    echo "FAIL $example"
    status=1
  fi
done
exit $status
