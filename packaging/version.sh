#!/bin/sh
# Prints the version of this source tree, or with an argument its `commit` or the commit's `time` in Unix seconds.
# It works in a clone, shallow or not, and in an export by `git archive`.
#
#   at the tag v1.2.3   1.2.3
#   after it            1.2.3+git20261226065834.g10ec83b   (the commit's time in UTC, so that packages sort by it)
#   without any tag     the same, after the latest release as the file VERSION names it
#   with local changes  the longer form and .dirty
set -eu
cd "$(dirname "$0")/.."
released=$(tr -cd '0-9A-Za-z.-' <VERSION)
commit='' time='' described='' dirty=''
if [ -e .git ]; then
  commit=$(git rev-parse HEAD)
  time=$(git -c log.showSignature=false log -1 --format=%ct)
  described=$(git describe --tags --match 'v[0-9]*' 2>/dev/null || true)
  [ -z "$(git status --porcelain --untracked-files=no)" ] || dirty=.dirty
elif ! grep -q Format cmd/sekali/archive.txt; then
  read -r commit time described <cmd/sekali/archive.txt
fi

case ${1:-version} in
  commit) echo "$commit"; exit ;;
  time) echo "${time:-$(date +%s)}"; exit ;;
  version) ;;
  *) echo "usage: $0 [version|commit|time]" >&2; exit 2 ;;
esac

if [ -z "$commit" ]; then
  echo "$released+devel"
  exit
fi
case $described in
  v[0-9]*) tag=$(echo "${described#v}" | sed 's/-[0-9][0-9]*-g[0-9a-f]*$//') ;;
  *) tag=$released described='' ;;
esac
if [ "v$tag" = "$described" ] && [ -z "$dirty" ]; then
  echo "$tag"
else
  stamp=$(date -u -d "@$time" +%Y%m%d%H%M%S 2>/dev/null || date -u -r "$time" +%Y%m%d%H%M%S) # GNU, then BSD
  printf '%s+git%s.g%.7s%s\n' "$tag" "$stamp" "$commit" "$dirty"
fi
