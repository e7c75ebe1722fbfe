#!/usr/bin/env bash
# Runs dist/test/network/main.js on a kernel with an NFS server and client: this one, or Debian's in an emulated machine,
# which sees this machine's files read-only below a layer in memory. Needs root; the emulation also needs Debian's
# packages qemu-system-x86, busybox-static, kmod and cpio. Both ways need nfs-kernel-server and nfs-common.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
here=$PWD
run=(node --enable-source-maps dist/test/network/main.js)
need() {
  command -v "$1" >/dev/null || { echo "$1 is missing. On Debian: apt-get install $2" >&2 && exit 1; }
}
need rpc.nfsd nfs-kernel-server
[ -n "${TOUR:-}" ] || test/linear/judge/build.sh >/dev/null

if { modprobe -a nfsd nfsv4 2>/dev/null || true; } && grep -q nfsd /proc/filesystems; then exec "${run[@]}"; fi

for program in qemu-system-x86_64 busybox depmod cpio; do need "$program" "qemu-system-x86 busybox-static kmod cpio"; done
machine=$here/.tools/machine
mkdir -p "$machine"
kernel=$machine/kernel
if [ ! -d "$kernel/lib/modules" ]; then
  package=$(apt-cache depends linux-image-amd64 | awk '/Depends:/ { print $2; exit }')
  (cd "$machine" && apt-get download "$package" && dpkg -x linux-image-*.deb kernel && rm linux-image-*.deb)
fi
version=$(ls "$kernel/lib/modules")
[ -f "$kernel/lib/modules/$version/modules.dep" ] || depmod -b "$kernel" "$version"

# The first file system of the machine: busybox, the modules that reach the host's files, and a script that goes there.
first=$(mktemp -d)
trap 'rm -rf "$first"' EXIT
mkdir -p "$first"/{bin,modules,proc,sys,dev,host,layer,new}
cp "$(command -v busybox)" "$first/bin/busybox"
for name in virtio_pci 9pnet_virtio 9p overlay virtio_blk virtio_rng; do
  modprobe -d "$kernel" -S "$version" --show-depends "$name" | awk '{ print $2 }' | while read -r file; do
    [ -f "$first/modules/$(basename "$file")" ] || { cp "$file" "$first/modules/" && basename "$file" >>"$first/order"; }
  done
done
cat >"$first/init" <<'INIT'
#!/bin/busybox sh
b=/bin/busybox
$b mount -t proc p /proc; $b mount -t sysfs s /sys; $b mount -t devtmpfs d /dev
while read -r m; do $b insmod "/modules/$m"; done </order
$b mount -t 9p -o trans=virtio,version=9p2000.L,cache=loose,ro,noxattr,msize=512000 root /host || exec $b poweroff -f
$b mount -t tmpfs -o size=2g t /layer; $b mkdir /layer/upper /layer/work
$b mount -t overlay -o lowerdir=/host,upperdir=/layer/upper,workdir=/layer/work o /new
for d in proc sys dev run tmp; do $b mkdir -p /new/$d; done
$b mount -t tmpfs r /new/run; $b mount --move /proc /new/proc; $b mount --move /sys /new/sys; $b mount --move /dev /new/dev
$b mkdir -p /new/dev/pts /new/dev/shm; $b mount -t devpts p /new/dev/pts; $b mount -t tmpfs s /new/dev/shm
exec $b switch_root /new /bin/bash /run/inside 2>/dev/null || exec $b poweroff -f
INIT
# Inside: the modules, a disk for the files that are served, and the test.
cat >"$first/inside" <<INSIDE
export PATH='$PATH' HOME=/root LANG=C.UTF-8 REDIS_SERVER_BIN='${REDIS_SERVER_BIN:-}'
mkdir -p /lib/modules && mount --bind '$kernel/lib/modules' /lib/modules
modprobe -a ext4 nfsd nfsv4 veth; ip link set lo up; hostname emulated
mkfs.ext4 -q -F /dev/vda; mount /dev/vda /mnt; mkdir -m 1777 /mnt/tmp; export TMPDIR=/mnt/tmp
cd '$here'; mkdir -m 1777 /run/compiled
export TOUR=${TOUR:-} MINUTES=${MINUTES:-8} ONLY=$(printf %q "${ONLY:-}") SLOWNESS=8 NODE_COMPILE_CACHE=/run/compiled
${run[@]} </dev/null
echo "exit code \$?"
sync; echo o >/proc/sysrq-trigger; sleep 10
INSIDE
sed -i 's#^exec \$b switch_root.*#$b cp /inside /new/run/inside; exec $b switch_root /new /bin/bash /run/inside#' "$first/init"
chmod +x "$first/init"
(cd "$first" && find . | cpio -o -H newc --quiet | gzip -1) >"$machine/first.gz"
rm -f "$machine/disk" && truncate -s 4G "$machine/disk"

qemu-system-x86_64 -accel tcg,thread=multi -cpu Nehalem -M q35 -m 4096 -smp 2 -nodefaults -no-reboot -display none \
  -serial stdio -kernel "$kernel/boot/vmlinuz-$version" -initrd "$machine/first.gz" \
  -append "console=ttyS0 quiet mitigations=off panic=-1 sysrq_always_enabled=1 random.trust_cpu=on" -device virtio-rng-pci \
  -fsdev local,id=root,path=/,security_model=none,readonly=on,multidevs=remap \
  -device virtio-9p-pci,fsdev=root,mount_tag=root \
  -drive "file=$machine/disk,format=raw,if=virtio,cache=unsafe" </dev/null | tee "$machine/output"
grep -q '^exit code 0' "$machine/output"
