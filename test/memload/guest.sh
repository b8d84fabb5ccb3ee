#!/usr/bin/env bash
# guest.sh KERNEL PATTERN BUILD... runs the workloads whose names match under real cgroups, in an emulated machine without a
# network device. The first build sends the traffic. README.md lists the packages that this needs.
#
# The guest's clock counts instructions, so its times do not depend on how busy this machine is.

set -euo pipefail
if (($# < 3)); then
  printf 'usage: %s KERNEL PATTERN BUILD...\n' "$0" >&2
  exit 2
fi
kernel=$1 pattern=$2
shift 2
builds=("${@##*/}")

tmp=$(mktemp -d)
trap 'rm -rf "$tmp"' EXIT
root=$tmp/root
mkdir -p "$root"/{bin,proc,sys,dev,builds}
cp "$(command -v busybox)" "$root/bin/"
cp "$@" "$root/builds/"
for library in $(ldd "$(command -v busybox)" "$@" 2>/dev/null | grep -oP '\s\K/\S+' | sort -u); do
  install -D "$library" "$root$library"
done

printf '%s' "$pattern" >"$root/pattern"
cat >"$root/init" <<END
#!/bin/busybox sh
/bin/busybox --install -s /bin
mount -t proc none /proc
mount -t sysfs none /sys
mount -t devtmpfs none /dev
mount -t cgroup2 none /sys/fs/cgroup
echo +memory >/sys/fs/cgroup/cgroup.subtree_control
ip link set lo up
ulimit -n 20000
export MEMLOAD_FILE=/dev/nvme0n1
/builds/${builds[0]} -cgroups /sys/fs/cgroup -count ${COUNT:-1} -run "\$(cat /pattern)" ${builds[*]/#//builds/}
echo "exit status \$?"
poweroff -f
END
chmod +x "$root/init"
(cd "$root" && find . | cpio -o -H newc --quiet) >"$tmp/initrd"
truncate -s 1G "$tmp/disk"

timeout 1h qemu-system-x86_64 -accel tcg -icount shift=0,sleep=off -smp 1 -m 2048 \
  -nic none -display none -serial stdio -monitor none -no-reboot \
  -drive "file=$tmp/disk,if=none,id=disk,format=raw" -device nvme,serial=1,drive=disk \
  -kernel "$kernel" -initrd "$tmp/initrd" \
  -append 'console=ttyS0 loglevel=1 panic=-1 mitigations=off init_on_alloc=0 transparent_hugepage=madvise' </dev/null |
  tee "$tmp/log"
grep -q '^exit status 0' "$tmp/log"
