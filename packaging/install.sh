#!/bin/sh
# What `make install` and `make uninstall` do: install.sh install|uninstall DESTDIR PREFIX
set -eu
cd "$(dirname "$0")/.."
action=$1 destdir=$2 prefix=$3
# Some shells leave the tilde of `make install PREFIX=~/.local` as it is.
case $prefix in
  /*) ;;
  \~ | \~/*) prefix=$HOME${prefix#\~} ;;
  *) prefix=$PWD/$prefix ;;
esac
root=$destdir${prefix%/}
bash=$root/share/bash-completion/completions/sekali
zsh=$root/share/zsh/site-functions/_sekali
fish=$root/share/fish/vendor_completions.d/sekali.fish
samples=$root/share/sekali

if [ "$action" = uninstall ]; then
  rm -f "$root/bin/sekali" "$bash" "$zsh" "$fish" "$samples/server.properties" "$samples/sekali.service" \
    "$samples/sekali-mirror@.service"
  rmdir "$samples" 2>/dev/null || true
  exit
fi

if [ ! -x sekali ]; then
  echo "Go is not on PATH and ./sekali is not built: install Go, or run 'make build' as a user who has it" >&2
  exit 1
fi
umask 022
if ! mkdir -p "$root/bin" "${bash%/*}" "${zsh%/*}" "${fish%/*}" "$samples" || [ ! -w "$root/bin" ]; then
  echo "cannot write to $root: run 'sudo make install', or 'make install PREFIX=\$HOME/.local'" >&2
  exit 1
fi
install -m 755 sekali "$root/bin/sekali"
./sekali completion bash >"$bash"
./sekali completion zsh >"$zsh"
./sekali completion fish >"$fish"
install -m 644 packaging/server.properties "$samples/server.properties"
program=$(printf '%s\n' "${prefix%/}/bin/sekali" | sed 's/[\\|&]/\\&/g')
for unit in sekali.service sekali-mirror@.service; do
  sed "s|^ExecStart=/usr/bin/sekali|ExecStart=\"$program\"|" "packaging/$unit" >"$samples/$unit"
done
echo "installed $root/bin/sekali; sample settings and systemd units are in $samples"
