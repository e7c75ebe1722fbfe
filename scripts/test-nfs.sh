#!/usr/bin/env bash
# Runs dist/test/network/main.js on a kernel with an NFS server and client: this one, or Debian's User-mode Linux, which
# sees this machine's files read-only. Needs root, and Debian's packages nfs-kernel-server, nfs-common, kmod and
# busybox-static.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
run=(node --enable-source-maps dist/test/network/main.js)
need() {
  command -v "$1" >/dev/null || { echo "$1 is missing. On Debian: apt-get install $2" >&2 && exit 1; }
}
need rpc.nfsd nfs-kernel-server
need modprobe kmod
# Here, because Go writes to its cache even when nothing has changed.
[ -n "${TOUR:-}" ] || JUDGE=$(test/linear/judge/build.sh)

if { modprobe -a nfsd nfsv4 2>/dev/null || true; } && grep -q nfsd /proc/filesystems; then exec "${run[@]}"; fi

# It runs programs on this processor and intercepts only their system calls, so Node is several times as fast as in
# QEMU.
need busybox busybox-static
kernel=$PWD/.tools/user-mode-linux
if [ ! -e "$kernel/lib/modules" ]; then
  mkdir -p "$kernel/lib"
  (cd "$kernel" && apt-get download user-mode-linux && dpkg -x user-mode-linux_*.deb . && rm user-mode-linux_*.deb)
  ln -s ../usr/lib/uml/modules "$kernel/lib/modules"
fi

machine=$(mktemp -d)
signal_kernel() { [ ! -s "$machine/nfs/pid" ] || kill "-$1" "$(<"$machine/nfs/pid")" || true; }
# The kernel has a session of its own, so Ctrl-C does not reach it.
trap 'signal_kernel TERM; rm -rf "$machine"' EXIT
truncate -s 4G "$machine/disk"
{
  echo '#!/bin/bash'
  printf 'export %q\n' "PATH=$PATH" "REDIS_SERVER_BIN=${REDIS_SERVER_BIN:-}" "TOUR=${TOUR:-}" "ONLY=${ONLY:-}" "MINUTES=${MINUTES:-4}" \
    "SAFEFILE_TEST_JUDGE=${JUDGE:-}"
  cat <<INSIDE
export HOME=/root LANG=C.UTF-8 SLOWNESS=8 TMPDIR=/run/disk/tmp NODE_COMPILE_CACHE=/run/compiled
mount -t proc proc /proc; mount -t sysfs sys /sys; mount -t tmpfs run /run
ln -s /proc/self/fd /dev/fd; ln -s fd/0 /dev/stdin
modprobe -d $(printf %q "$kernel") -a nfsd nfsv4 veth; ip link set lo up; hostname emulated
mkfs.ext4 -q -F /dev/ubda; mount --mkdir /dev/ubda /run/disk; mkdir -m 1777 /run/disk/tmp /run/compiled
cd $(printf %q "$PWD")
${run[@]} </dev/null
echo "exit code \$?"
busybox poweroff -f
INSIDE
} >"$machine/init"
chmod +x "$machine/init"

preload=
if grep -qw amx_tile /proc/cpuinfo; then
  need cc gcc
  preload=$machine/uml-xstate.so
  cc -O2 -shared -fPIC -o "$preload" scripts/uml-xstate.c
fi

# User-mode Linux 6.1 can lose the signal of its one-shot timer, and then idles forever. Any SIGALRM makes it set the
# timer again, and an early one does no harm.
while sleep 1 && kill -0 $$; do signal_kernel ALRM; done >/dev/null 2>&1 &

# It has one processor, and each system call is a switch between two processes here: that is fastest on one core.
core=$(taskset -cp $$ | grep -o '[0-9]*$')
LD_PRELOAD=$preload TMPDIR=/dev/shm taskset -c "$core" \
  "$kernel/usr/bin/linux.uml" mem=4G "ubda=$machine/disk" root=/dev/root rootfstype=hostfs \
  rootflags=/ ro "init=$machine/init" "uml_dir=$machine" umid=nfs con=null con0=null,fd:1 quiet </dev/null 2>&1 |
  tee "$machine/output"
grep -q '^exit code 0' "$machine/output"
