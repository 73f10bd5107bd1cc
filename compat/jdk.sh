#!/usr/bin/env bash
# Fails unless the PATH has a JDK 25 and Maven 3.10, or later ones. Debian 12's packages are too old to install instead.
set -euo pipefail

# need takes a name, its least version, and a command that prints the installed version on its first line.
need() {
  local name=$1 least=$2 found=none
  shift 2
  if [[ $("$@" 2>/dev/null) =~ [0-9]+(\.[0-9]+)* ]]; then
    found=${BASH_REMATCH[0]}
    if printf '%s\n' "$least" "$found" | sort -C -V; then return; fi
  fi
  echo "install $name $least or later, and put its $1 on the PATH (found: $found)" >&2
  exit 2
}

need JDK 25 javac --version
need Maven 3.10 mvn -B --version
