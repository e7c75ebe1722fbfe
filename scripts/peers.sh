#!/usr/bin/env bash
# Installs the programs that the benchmarks compare with into .tools/peers, and reports which are missing and why.
#
# The versions of each program and all its modules are in bench/peers/NAME/go.mod and go.sum. If a program cannot be
# built, .tools/peers/NAME.reason holds the reason, which the benchmarks print. Only the benchmarks need these programs.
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
  if ! [ "$binary" -nt "bench/peers/$name/go.sum" ]; then
    if ! command -v go >/dev/null; then
      leave_out "$name" "Go is not installed, which is needed to build it"
      return
    fi
    printf 'Building %s, which takes some minutes\n' "$name"
    # Without C code, like the official releases of both projects.
    if ! (cd "bench/peers/$name" && CGO_ENABLED=0 go build -trimpath -o "$binary" "$program") >"$log" 2>&1; then
      leave_out "$name" "go build: $(tail -n 1 "$log")"
      return
    fi
  fi
  rm -f "$peers/$name.reason" "$log"
  printf '%s\n' "$binary"
}

mkdir -p "$peers"
if tool=$(scripts/tool.sh write-file-atomic@8.0.0); then
  ln -sfn "${tool%/.bin}/write-file-atomic" "$peers/write-file-atomic"
  printf '%s\n' "$peers/write-file-atomic"
else
  leave_out write-file-atomic "npm could not install it"
fi
build minio github.com/minio/minio
build restic github.com/restic/restic/cmd/restic
