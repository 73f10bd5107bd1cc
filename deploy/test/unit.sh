#!/usr/bin/env bash
# Boots systemd in a container made of this machine's /usr, read-only, and runs unit-inside.sh there.
set -euo pipefail
cd "$(dirname "$0")/../.."
. deploy/test/lib.sh
needs systemd-nspawn ss
isolate deploy/test/unit.sh
root=$work/root units=$work/root/etc/systemd/system

mkdir -p "$units" "$root"/{usr,opt,var/lib,etc/sekali}
for dir in bin sbin lib lib64; do ln -s usr/$dir "$root/$dir"; done
cp /etc/os-release "$root/etc/"
echo root:x:0:0::/root:/bin/sh >"$root/etc/passwd"
echo root:x:0: >"$root/etc/group"
cp sekali deploy/test/{lib,unit-inside}.sh packaging/scripts/{pre,post}install.sh packaging/server.properties "$root/opt/"
sed 's|^ExecStart=/usr/bin/|ExecStart=/opt/|' packaging/sekali.service >"$units/sekali.service"
# These would ask questions, or set up the kernel that the container shares with this machine.
for unit in systemd-{firstboot,binfmt,sysctl,modules-load}.service proc-sys-fs-binfmt_misc.{auto,}mount; do
  ln -s /dev/null "$units/$unit"
done
# Without an id this would be a first boot, which enables every service that is installed.
tr -d - </proc/sys/kernel/random/uuid >"$root/etc/machine-id"
cat >"$units/check.service" <<END
[Unit]
SuccessAction=exit
FailureAction=exit
[Service]
ExecStart=/opt/unit-inside.sh
RuntimeMaxSec=10min
StandardOutput=file:/opt/output
END

if [ -e /sys/fs/cgroup/cgroup.controllers ]; then unified=1; else unified=0; fi
status=0
SYSTEMD_NSPAWN_UNIFIED_HIERARCHY=$unified systemd-nspawn --boot -D "$root" --bind-ro /usr --private-network \
  --register no --keep-unit --link-journal no --console read-only systemd.unit=check.service >"$work/boot.log" 2>&1 ||
  status=$?
cat "$root/opt/output"
exit $status
