#!/bin/sh
# Builds proto/implemented.binpb: the parts of the API that proto/implemented.txt lists, with everything that they use.
# These parts must stay compatible. All others may still change. Run this after a change of the list or of a listed
# part.
#
#   scripts/proto-baseline.sh            builds it, unless that would remove or break a listed part
#   scripts/proto-baseline.sh --accept   builds it in any case, for a deliberate break with an entry in the changelog
#   scripts/proto-baseline.sh --check    only checks whether the committed file is up to date
set -eu
cd "$(dirname "$0")/.."
PATH="$PWD/node_modules/.bin:$PATH"

list="proto/implemented.txt"
image="proto/implemented.binpb"
scratch="$(mktemp -d)"
trap 'rm -rf "$scratch"' EXIT

set -- "${1:-}" $(sed -e 's/#.*//' -e '/^[[:space:]]*$/d' -e 's/^/--type=/' "$list")
mode="$1"
shift
# Without source info, so that a changed comment does not change the file.
buf build proto "$@" --exclude-source-info --output "$scratch/implemented.binpb"

case "$mode" in
  --check)
    cmp -s "$scratch/implemented.binpb" "$image" && exit 0
    echo "$image is out of date with $list and the protos. Run scripts/proto-baseline.sh and commit the result." >&2
    exit 1
    ;;
  --accept) ;;
  "")
    if [ -f "$image" ] && ! buf breaking "$scratch/implemented.binpb" --against "$image" \
        --config '{"version":"v2","breaking":{"use":["FILE"]}}'; then
      echo "This would remove or break implemented parts of the API, so $image was not changed. Use --accept if you mean to." >&2
      exit 1
    fi
    ;;
  *)
    echo "usage: scripts/proto-baseline.sh [--check | --accept]" >&2
    exit 2
    ;;
esac
cp "$scratch/implemented.binpb" "$image"
