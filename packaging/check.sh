#!/usr/bin/env bash
# Installs the last commit as a user would, deletes the checkout, and shows that the daemon serves and that a record
# goes in and comes out. Everything stays in a temporary directory and on a free port; root is not needed.
#   check.sh [install] [tarball] [deb]      default: all three; deb needs dpkg-deb
set -euo pipefail
cd "$(dirname "$0")/.."
top=$PWD
[ $# -gt 0 ] || set -- install tarball deb
fail() { echo "FAIL: $*" >&2; exit 1; }
formats=
for way; do
  case $way in
    install) ;;
    tarball) formats+=" tar.gz" ;;
    deb) formats+=" deb"; command -v dpkg-deb >/dev/null || fail "the check of the .deb needs dpkg-deb" ;;
    *) echo "usage: $0 [install] [tarball] [deb]" >&2; exit 2 ;;
  esac
done
. compat/workdir.sh sekali-installed

commit=$(git rev-parse HEAD)
git -c advice.detachedHead=false clone --quiet --depth 1 "file://$top" "$work/checkout"
if [[ " $* " == *" install "* ]]; then
  make -C "$work/checkout" install PREFIX="$work/prefix" >>"$work/make.log" 2>&1
fi
if [ -n "$formats" ]; then
  make -C "$work/checkout" dist TARGETS="$(go env GOHOSTOS)/$(go env GOHOSTARCH)" FORMATS="$formats" \
    >>"$work/make.log" 2>&1
  mv "$work/checkout/dist" "$work/dist"
  (cd "$work/dist" && if command -v sha256sum; then sha256sum -c SHA256SUMS; else shasum -a 256 -c SHA256SUMS; fi) \
    >>"$work/make.log"
fi
cd "$work"
rm -rf checkout

# serves PROGRAM SETTINGS COMPLETION
serves() {
  local sekali=$1 address='' got
  [[ $("$sekali" version --json) == *"\"revision\":\"$commit\""* ]] || fail "$way: the version does not name $commit"
  grep -q sekali "$3" || fail "$way: no shell completion"
  "$sekali" serve --config "$2" --data "$work/data-$way" --listen 127.0.0.1:0 --admin none >"$way.out" 2>"$way.log" &
  pid=$!
  for _ in {1..300}; do
    sleep 0.1
    address=$(sed -n 's/.* is ready on \([^ ]*\) .*/\1/p' "$way.out")
    [ -z "$address" ] || break
    kill -0 "$pid" 2>/dev/null || break
  done
  [ -n "$address" ] || fail "$way: the daemon did not start"
  echo "paid by $way" | "$sekali" produce orders --bootstrap "$address" >>"$way-client.log" 2>&1
  got=$("$sekali" consume orders -e --bootstrap "$address" 2>>"$way-client.log")
  [ "$got" = "paid by $way" ] || fail "$way: read '$got'"
  kill "$pid"
  wait "$pid" || fail "$way: the daemon did not stop cleanly"
  pid=
  echo "ok  $way: $("$sekali" version)"
}

for way; do
  case $way in
    install)
      serves prefix/bin/sekali prefix/share/sekali/server.properties prefix/share/bash-completion/completions/sekali
      ;;
    tarball)
      mkdir tarball
      tar -xzf dist/*.tar.gz -C tarball --strip-components 1
      grep -q franz-go tarball/THIRD-PARTY-LICENSES || fail "tarball: the licences of the libraries are missing"
      serves tarball/sekali tarball/server.properties tarball/completions/sekali.bash
      ;;
    deb)
      dpkg-deb --extract dist/*.deb deb
      [ ! -e deb/var ] || fail "deb: the package owns something under /var, which its removal would delete"
      if command -v systemd-analyze >/dev/null; then
        for unit in sekali.service sekali-mirror@.service; do
          sed "s|^ExecStart=|&$work/deb|" "deb/usr/lib/systemd/system/$unit" >"$unit"
          said=$(systemd-analyze verify "./$unit" 2>&1) || fail "deb: $said"
          [[ $said != *"$unit"* ]] || fail "deb: $said"
        done
      fi
      serves deb/usr/bin/sekali deb/etc/sekali/server.properties deb/usr/share/bash-completion/completions/sekali
      ;;
  esac
done
