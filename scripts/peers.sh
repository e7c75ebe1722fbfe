#!/usr/bin/env bash
# Installs the programs that the benchmarks compare with into .tools/peers, and reports which are missing and why.
#
# Arguments name some of them: etcd, minio, weed, restic.
#
# They come from conda-forge in the versions below, or without micromamba from the PATH. conda-forge has only an old
# etcd, so that is built from the modules in bench/peers/etcd. If a program is missing, .tools/peers/NAME.reason holds
# the reason, which the benchmarks print.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
readonly peers=$PWD/.tools/peers

leave_out() {
  rm -f "$peers/$1"
  printf '%s\n' "$2" >"$peers/$1.reason"
  printf '%s is not installed: %s\n' "$1" "$2"
}

# Builds the program $2 from the modules in bench/peers/$1.
build() {
  local name=$1 program=$2 binary=$peers/$1 log=$peers/$1.log
  # A link leads to a program that was fetched, and has another version.
  [ ! -L "$binary" ] || rm "$binary"
  if ! [ "$binary" -nt "bench/peers/$name/go.sum" ]; then
    if ! command -v go >/dev/null; then
      leave_out "$name" "Go is not installed, which is needed to build it"
      return
    fi
    printf 'Building %s, which takes some minutes\n' "$name"
    # Without C code, like the official releases.
    if ! (cd "bench/peers/$name" && CGO_ENABLED=0 go build -trimpath -o "$binary" "$program") >"$log" 2>&1; then
      leave_out "$name" "go build: $(tail -n 1 "$log")"
      return
    fi
  fi
  rm -f "$peers/$name.reason" "$log"
  printf '%s\n' "$binary"
}

# Links the program $1 of the package $2.
fetch() {
  local name=$1 package=$2 program=$peers/packages/$2/bin/$1
  if ! [ -x "$program" ] && command -v micromamba >/dev/null; then
    micromamba create -y -q -p "$peers/packages/$package" --override-channels -c conda-forge "$package" >&2 || true
  fi
  if ! [ -x "$program" ] && ! program=$(command -v "$name"); then
    leave_out "$name" "it is not on the PATH, and micromamba has not installed $package from conda-forge"
    return
  fi
  ln -sfn "$program" "$peers/$name"
  rm -f "$peers/$name.reason"
  printf '%s\n' "$peers/$name"
}

mkdir -p "$peers"
(($# > 0)) || set -- etcd minio weed restic
for name in "$@"; do
  case $name in
    etcd) build etcd go.etcd.io/etcd/server/v3 ;;
    minio) fetch minio minio-server=2025.01.20.14.49.07 ;;
    weed) fetch weed seaweedfs=4.18 ;;
    restic) fetch restic restic=0.18.1 ;;
    *) echo "$name is none of etcd, minio, weed, restic" >&2 && exit 2 ;;
  esac
done
