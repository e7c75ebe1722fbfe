#!/usr/bin/env bash
# Makes thousands of small changes to the compiled journal and commit, one at a time, and runs the fast tests that cover
# them. A change that no test notices shows that a test is missing.
#
#   scripts/mutate.sh [files in dist/services]     such as storage/journal/frame.js (:10-20 for some lines); by default
#                                                  journal/, the announcer and the commit
#
# It works on a copy, so the normal dist stays intact. It does not change the compiler's helper code and the texts of
# messages. The reports are .tools/mutation/<folder>/report.html.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
root=$PWD
tools=$(scripts/tool.sh @stryker-mutator/core@10.1.1)
export REDIS_SERVER_BIN=${REDIS_SERVER_BIN:-$(scripts/ensure-redis.sh)}

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cp -r dist package.json "$work/"
ln -s "$root/node_modules" "$work/node_modules"
ln -s "$root/scripts" "$work/scripts"
ln -s "$root/clients" "$work/clients"
# Replicas must run the changed modules, not their bundle.
echo 'import "../services/main.js";' >"$work/dist/bundle/main.js"

if [ "$#" -gt 0 ]; then files=("${@/#/dist/services/}"); else files=(dist/services/storage/journal/*.js dist/services/index/feed/announcer.js dist/services/write/pipeline/commit.js); fi
cd "$work"
# Runs one folder after the other, so that each mutant is tested by the tests of its own folder.
for folder in $(dirname "${files[@]}" | sort -u); do
  mapfile -t some < <(printf '%s\n' "${files[@]}" | grep "^$folder/[^/]*$")
  WORK=$work REPORT=$root/.tools/mutation/$(basename "$folder") node "$root/scripts/mutate.mjs" "${some[@]}" >stryker.conf.json
  "$tools/stryker" run stryker.conf.json
done
