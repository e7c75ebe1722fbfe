# What the tests need beside `make setup`, for the other scripts of this directory. Installing needs root.

# The programs that the fast and the slow tier need, and Debian's package of each.
declare -A package_of=([mkfs.xfs]=xfsprogs [mkfs.btrfs]=btrfs-progs [strace]=strace [ip]=iproute2 [sqlite3]=sqlite3
  [setfacl]=acl [setfattr]=attr [rsync]=rsync)

# Adds those of the nightly tier, which the release tier needs, too.
want_all_tools() {
  package_of+=([glusterd]=glusterfs-server [glusterfs]=glusterfs-client [gluster]=glusterfs-cli
    [zsh]=zsh [fish]=fish [fusermount]=fuse3 [chromium]=chromium [promtool]=prometheus [nginx]=nginx [nft]=nftables
    [logrotate]=logrotate)
  # The tests of the mirror need a server of S3, which Debian lacks.
  if ! command -v "${SAFEFILE_TEST_WEED:-weed}" >/dev/null && command -v micromamba >/dev/null; then
    export SAFEFILE_TEST_WEED=$PWD/.tools/seaweedfs/bin/weed
  fi
}

# The tests of the command then run it with the lowest Node that it supports. All other tests run it with Node 24.
use_lowest_node() {
  SAFEFILE_TEST_LOWEST_NODE=$(scripts/lowest-node.sh install) && export SAFEFILE_TEST_LOWEST_NODE
}

install_packages() {
  local tool missing=()
  for tool in "${!package_of[@]}"; do command -v "$tool" >/dev/null || missing+=("${package_of[$tool]}"); done
  ((${#missing[@]} > 0)) && [ "$(id -u)" = 0 ] && command -v apt-get >/dev/null || return 0
  # Without unsafe-io, dpkg flushes each file that it unpacks.
  apt-get update && apt-get install -y --no-install-recommends -o Dpkg::Options::=--force-unsafe-io "${missing[@]}"
}

install_weed() {
  [ -n "${SAFEFILE_TEST_WEED:-}" ] && [ ! -x "$SAFEFILE_TEST_WEED" ] || return 0
  micromamba create -y -q -p "$PWD/.tools/seaweedfs" -c conda-forge seaweedfs
}

install_tools() {
  install_packages
  install_weed
}

# Like Go, Cargo (from 1.91 on) then keeps compiled dependencies between clones, which saves minutes. It judges our own
# crates by the times of their files, so touch those: the cache may have the build of another clone.
export CARGO_BUILD_BUILD_DIR=${XDG_CACHE_HOME:-$HOME/.cache}/safefile/cargo
touch clients/rust/src/lib.rs

# A person's machine may lack a tool or the toolchain of a client. Here that is a failure.
export SAFEFILE_TEST_SKIPS=listed SAFEFILE_TEST_LANGUAGES_REQUIRED=1
