#!/usr/bin/env bash
# Covers each directory with one that every user may enter and that has the same entries, and then runs the command.
# Only for a mount namespace of its own. An entry that is added to such a directory goes with the namespace.
#
#   unshare --mount open-directories.sh DIRECTORY... -- COMMAND...
set -euo pipefail
shopt -s dotglob nullglob

start=$PWD
while [[ $1 != -- ]]; do
  # The working directory still leads to the covered entries.
  cd "$1"
  mount -t tmpfs -o mode=755 open "$1"
  for entry in *; do
    if [[ -L $entry ]]; then
      cp -P -- "$entry" "$1/"
    else
      if [[ -d $entry ]]; then mkdir "$1/$entry"; else touch "$1/$entry"; fi
      mount --no-canonicalize --rbind "./$entry" "$1/$entry"
    fi
  done
  shift
done
shift
cd "$start"
exec "$@"
