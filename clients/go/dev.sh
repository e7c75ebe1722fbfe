#!/usr/bin/env bash
# Builds, checks and tests the Go client. Works from any directory.
#
#   dev.sh toolchain      says whether this machine can build it
#   dev.sh generate DIR   generates the stubs into DIR, the repository's root or an empty directory
#   dev.sh build          builds library, driver and example
#   dev.sh mount          builds bin/safefile-mount for tests; cmd/safefile-mount/build.sh builds it for use
#   dev.sh format         fails if gofmt would change a file, also of the mount or the benchmark's generator
#   dev.sh check          that, and go vet
#   dev.sh test           all tests; some need SAFEFILE_TEST_ADDRESS and SAFEFILE_TEST_VOLUME of a replica
#   dev.sh driver         runs the driver of the conformance suite
#   dev.sh example        runs the sample program
set -euo pipefail
readonly here="$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)"
readonly repository="$(cd "$here/../.." && pwd)"
readonly tools="$repository/.tools/go"

readonly protoc_gen_go=v1.36.12
readonly protoc_gen_go_grpc=v1.6.2
# As go.mod says.
readonly go_minor_min=26

# Use the installed toolchain: go must not download another one.
export GOTOOLCHAIN=local
PATH="$PATH:/usr/local/go/bin:$HOME/go/bin"
# These programs run for seconds, so optimisation would cost more than it saves. test/install/clients.root.release.test.ts has the
# same flags, and with -trimpath it finds gRPC compiled although its sources lie elsewhere.
readonly quick="-trimpath '-gcflags=all=-dwarf=false -N -l'"
if [[ -n ${SAFEFILE_DRIVER_OPTIMIZED:-} ]]; then
  readonly bin="$here/bin/optimized"
else
  readonly bin="$here/bin"
  export GOFLAGS="$quick ${GOFLAGS:-}"
fi

# Prints what is missing and fails, or nothing.
toolchain() {
  local version
  if ! version=$(go env GOVERSION 2>/dev/null); then
    echo "Go is missing: install Go 1.$go_minor_min or newer (https://go.dev/dl)"
    return 1
  fi
  if ! [[ $version =~ ^go1\.([0-9]+) ]] || ((BASH_REMATCH[1] < go_minor_min)); then
    echo "Go 1.$go_minor_min or newer is needed, this is $version"
    return 1
  fi
}

# Installs the plugins of buf once for each pair of versions.
plugins() {
  local marker="$tools/plugins-$protoc_gen_go-$protoc_gen_go_grpc"
  [[ -e $marker ]] && return
  mkdir -p "$tools"
  # Run outside of any module, so that no go.mod changes the versions above.
  (
    cd "$tools"
    export GOBIN="$tools/bin" GOFLAGS=$quick
    go install "google.golang.org/protobuf/cmd/protoc-gen-go@$protoc_gen_go"
    go install "google.golang.org/grpc/cmd/protoc-gen-go-grpc@$protoc_gen_go_grpc"
  ) >&2
  touch "$marker"
}

generate() {
  local target
  mkdir -p "$1"
  target=$(cd "$1" && pwd)
  plugins
  cd "$repository"
  PATH="$repository/node_modules/.bin:$PATH" buf generate --template clients/go/buf.gen.yaml --output "$target"
}

build() {
  cd "$here"
  mkdir -p "$bin"
  # Builds both programs and with them all packages. `./...` would link every time and throw the result away.
  go build -p 2 -o "$bin/" ./example >&2
  go build -C internal/conformance -p 2 -o "$bin/" . >&2
}

format() {
  local unformatted
  cd "$here"
  unformatted=$(gofmt -l . "$repository/bench")
  if [[ -n $unformatted ]]; then
    echo "gofmt would change: $unformatted" >&2
    return 1
  fi
}

check() {
  format
  go vet -p 2 ./...
  # These use the client, so their go.mod must follow this one.
  go vet -C "$repository/bench/generator" -p 2 .
  go vet -C cmd/safefile-mount -p 2 .
  go vet -C internal/conformance -p 2 .
}

case "${1:-}" in
  toolchain) toolchain ;;
  generate) generate "${2:?generate needs a directory}" ;;
  build) build ;;
  mount) go build -C "$here/cmd/safefile-mount" -p 2 -o "$here/bin/" . ;;
  format) format ;;
  check) check ;;
  test)
    for module in . cmd/safefile-mount internal/conformance; do go test -C "$here/$module" -p 2 -vet=off ./...; done
    ;;
  driver)
    [[ -x $bin/conformance ]] || build
    exec "$bin/conformance"
    ;;
  example)
    [[ -x $bin/example ]] || build
    exec "$bin/example"
    ;;
  *)
    sed -n 's/^# \{0,1\}//; 2,12p' "${BASH_SOURCE[0]}" >&2
    exit 2
    ;;
esac
