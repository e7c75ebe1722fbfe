# shellcheck shell=sh
# launch PACKAGE MAIN MAJOR FLAGS ARGUMENT... runs the module MAIN of the package in the directory PACKAGE, with FLAGS
# for Node. It takes the Node that was installed with the package, or else the one on the PATH; either needs version
# MAJOR or newer.
launch() {
  package=$1 main=$1/$2 major_min=$3 flags=$4
  shift 4
  if [ ! -f "$main" ]; then
    echo "${0##*/}: this package was packed without its build. Install it again, and let npm run its prepare script." \
      "In a clone, use \`make run\` and node_modules/.bin/safefile instead." >&2
    exit 78
  fi
  # npm puts a dependency into the node_modules of the package, or of a directory above it.
  while :; do
    for node in "$package"/node_modules/node-linux-*/bin/node; do
      [ -x "$node" ] && suits "$node" && exec "$node" $flags "$main" "$@"
    done
    [ -n "$package" ] || break
    package=${package%/*}
  done
  suits node && exec node $flags "$main" "$@"
  echo "${0##*/} needs Node $major_min or newer, and found ${version:-none}. On Linux with glibc, on x64 or arm64," \
    "npm installs it with this package unless optional dependencies are omitted." >&2
  exit 78
}

suits() {
  version=$("$1" --version 2>/dev/null) || return 1
  major=${version%%.*}
  [ "${major#v}" -ge "$major_min" ]
}
