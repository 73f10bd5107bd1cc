# shellcheck shell=bash
# Source this with a name: it makes the temporary directory $work. When the script exits, it stops the process $pid if
# there is one, shows the end of $work/*.log after a failure, and removes $work.
work=$(mktemp -d "${TMPDIR:-/tmp}/$1.XXXXXX")
pid=

finish() {
  status=$?
  trap - EXIT
  if [ -n "$pid" ]; then
    kill "$pid" 2>/dev/null || true
    wait "$pid" 2>/dev/null || true
  fi
  if [ $status -ne 0 ]; then
    for log in "$work"/*.log; do
      [ -s "$log" ] && { echo "--- $(basename "$log")"; tail -n 20 "$log"; } >&2
    done
  fi
  rm -rf "$work"
  exit $status
}
trap finish EXIT
trap 'exit 130' INT
trap 'exit 143' TERM
