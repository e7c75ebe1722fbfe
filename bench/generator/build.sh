#!/usr/bin/env bash
# Builds the Go program in bench/$1 (default: the generator) and prints its path.
# Without Go it prints the reason and ends with 1; a failed build ends with 2.
set -euo pipefail
readonly here="$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)"
readonly repository="$(cd "$here/../.." && pwd)"
readonly folder="${1:-generator}"
readonly program="$repository/.tools/${folder##*/}"

# Use the installed toolchain: go must not download another one.
export GOTOOLCHAIN=local
PATH="$PATH:/usr/local/go/bin"

"$repository/clients/go/dev.sh" toolchain
mkdir -p "$repository/.tools"
cd "$here/../$folder"
go build -buildvcs=false -o "$program" . >&2 || exit 2
echo "$program"
