# shellcheck shell=bash
# What the package.sh of all languages share. Each builds from a copy of its sources, so that the bytes of a package
# depend neither on earlier builds nor on the path, times and modes of the checkout.
#
#   SOURCE_DATE_EPOCH   the time of all files in the package
#   REPOSITORY          the URL that the package names as its source; none when empty
#
# Sets `root`, `staging`, `out` (the first argument as an absolute path) and `version`.
set -euo pipefail
umask 022
export LC_ALL=C.UTF-8 TZ=UTC
# The first day of 2000: zip files cannot hold a time before 1980.
export SOURCE_DATE_EPOCH=${SOURCE_DATE_EPOCH:-946684800}

REPOSITORY=${REPOSITORY:-}
if [[ $REPOSITORY == *[^A-Za-z0-9:/@._~+%-]* ]]; then
  echo "REPOSITORY must be a URL of letters, digits and :/@._~+%- only; percent-encode other characters." >&2
  exit 2
fi

mkdir -p -- "${1:?usage: package.sh OUT_DIR}"
out=$(cd -- "$1" && pwd)
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
version=$(sed -n 's/^  "version": "\(.*\)",$/\1/p' "$root/package.json")
staging=$(mktemp -d)
trap 'rm -rf "$staging"' EXIT
cd "$root"

# Copies paths of the repository to the same places below $staging.
stage() {
  cp -R --dereference --parents --no-preserve=all "$@" "$staging"
}

# Ends with the reason when the toolchain of a language is missing.
require_toolchain() {
  local missing
  missing=$("$root/clients/$1/dev.sh" toolchain) && return
  echo "The $1 package cannot be built without its toolchain: $missing" >&2
  exit 1
}
