#!/usr/bin/env bash
# Builds the manual as a site in site/, and fails at any broken link. The generator is installed into the user's cache
# if it is not there. Needs Python 3.15 or later with venv.
set -euo pipefail
cd "$(dirname "$0")"
key=$({ python3 --version; cat requirements.txt; } | cksum | cut -d' ' -f1)
venv=${XDG_CACHE_HOME:-$HOME/.cache}/sekali/mkdocs-$key

if [ ! -e "$venv/installed" ]; then
  python3 -m venv --clear "$venv"
  "$venv/bin/pip" install --quiet --disable-pip-version-check --no-deps -r requirements.txt
  touch "$venv/installed"
fi

NO_MKDOCS_2_WARNING=1 PYTHONDONTWRITEBYTECODE=1 "$venv/bin/mkdocs" build
echo "To read it with its search, run: python3 -m http.server --bind 127.0.0.1 --directory site"
