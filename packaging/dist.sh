#!/usr/bin/env bash
# What `make dist` does; the Makefile sets the variables. Replaces the release files in dist/. With GNU tar, the same
# commit and Go version give the same bytes.
set -euo pipefail
cd "$(dirname "$0")/.."
: "${GO:?run make dist}" "${NFPM:?}" "${VERSION:?}" "${LDFLAGS:?}" "${TARGETS:?}" "${FORMATS:?}"
fail() { echo "make dist: $*" >&2; exit 2; }

version=${VERSION#v}
[[ $version =~ ^[0-9][0-9A-Za-z.+-]*$ ]] || fail "VERSION=$VERSION is not a version such as 1.2.3 or 1.2.3-rc1"
for target in $TARGETS; do
  [[ $target =~ ^(linux|darwin)/(amd64|arm64)$ ]] || fail "target $target: use linux or darwin with /amd64 or /arm64"
done
for format in $FORMATS; do
  [[ $format =~ ^(tar\.gz|deb|rpm)$ ]] || fail "format $format: use tar.gz, deb or rpm"
done
# To dpkg and rpm a tilde sorts before the release, as a hyphen does in a tag.
PACKAGE_VERSION=$(tr - '~' <<<"$version")
SOURCE_DATE_EPOCH=${SOURCE_DATE_EPOCH:-$(packaging/version.sh time)}
export PACKAGE_VERSION SOURCE_DATE_EPOCH
stamp=$(date -u -d "@$SOURCE_DATE_EPOCH" +%Y%m%d%H%M.%S 2>/dev/null || date -u -r "$SOURCE_DATE_EPOCH" +%Y%m%d%H%M.%S)

top=$PWD
umask 022
. compat/workdir.sh sekali-dist
mkdir "$work/out" "$work/completions"

build() { CGO_ENABLED=0 GOOS=${1%/*} GOARCH=${1#*/} $GO build -trimpath -ldflags "-s -w $LDFLAGS" -o "$2" ./cmd/sekali; }

tarball() {
  local fixed=()
  if [[ $(tar --version) == *GNU* ]]; then
    fixed=(--sort=name --owner=0 --group=0 --numeric-owner)
  fi
  tar -C "$work" ${fixed[@]+"${fixed[@]}"} -cf - "$1" | gzip -n >"$work/out/$1.tar.gz"
}

# package NAME ARCH FORMAT; nfpm.yaml names its files relative to the tarball's directory.
package() {
  cp -R packaging/scripts "$work/"
  (cd "$work/$1" && PACKAGE_ARCH=$2 $NFPM package -f "$top/packaging/nfpm.yaml" -p "$3" -t "../out/$1.$3") >/dev/null
}

host=$($GO env GOHOSTOS)/$($GO env GOHOSTARCH)
build "$host" "$work/sekali"
"$work/sekali" completion bash >"$work/completions/sekali.bash"
"$work/sekali" completion zsh >"$work/completions/_sekali"
"$work/sekali" completion fish >"$work/completions/sekali.fish"

for target in $TARGETS; do
  name=sekali_${version}_${target%/*}_${target#*/}
  mkdir "$work/$name"
  if [ "$target" = "$host" ]; then cp "$work/sekali" "$work/$name/"; else build "$target" "$work/$name/sekali"; fi
  cp -R "$work/completions" LICENSE README.md CHANGELOG.md docs packaging/server.properties "$work/$name/"
  GOOS=${target%/*} GOARCH=${target#*/} packaging/licenses.sh >"$work/$name/THIRD-PARTY-LICENSES"
  [[ $target != linux/* ]] || cp packaging/*.service "$work/$name/"
  chmod -R u=rwX,go=rX "$work/$name"
  TZ=UTC0 find "$work/$name" -exec touch -t "$stamp" {} +
  for format in $FORMATS; do
    if [ "$format" = tar.gz ]; then
      tarball "$name"
    elif [[ $target == linux/* ]]; then
      package "$name" "${target#*/}" "$format"
    fi
  done
done

cd "$work/out"
compgen -G 'sekali*' >/dev/null || fail "FORMATS=$FORMATS makes nothing for $TARGETS: packages are for Linux only"
if command -v sha256sum >/dev/null; then sha256sum sekali*; else shasum -a 256 sekali*; fi >SHA256SUMS
mkdir -p "$top/dist"
rm -f "$top"/dist/sekali_*.{tar.gz,deb,rpm}
mv ./* "$top/dist/"
cd "$top"
ls -l dist
