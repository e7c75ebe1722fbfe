#!/usr/bin/env bash
# build.sh FILE: builds safefile-mount as it is released. It needs no C library, and its bytes depend only on the sources
# and the version of Go.
set -euo pipefail
readonly program=$(realpath -m -- "${1:?usage: build.sh FILE}")
cd "$(dirname "${BASH_SOURCE[0]}")"
../../dev.sh toolchain >&2
# Use the installed toolchain: go must not download another one.
export GOTOOLCHAIN=local CGO_ENABLED=0 GOFLAGS=
PATH="$PATH:/usr/local/go/bin"
go build -trimpath -buildvcs=false -ldflags='-s -w' -o "$program" .
