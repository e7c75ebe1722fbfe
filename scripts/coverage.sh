#!/usr/bin/env bash
# Runs the fast tests and lists the branches of the journal, the commit and the recovery that they do not cover:
#
#   scripts/coverage.sh [words]      runs only the test files whose path contains one of the words
#
# Fails if a branch is not covered. A process that is killed with SIGKILL writes no coverage. So code that runs only in
# killed processes must also run in the test's own process, as in test/support/core.ts and test/sim.
# Coverage is measured on the compiled files and mapped to the sources. The HTML report is in .tools/coverage.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

c8=$(scripts/tool.sh c8@12.0.0)/c8
counts=$(mktemp -d)
trap 'rm -rf "$counts"' EXIT

suites=("$@")
[ "$#" -gt 0 ] || suites=(test/storage/journal test/write/pipeline test/storage/recovery test/regress test/index/redis test/index/feed test/write/uploads test/read/watch test/sim test/storage/protocol)

# The tests may run as another user.
chmod 1777 "$counts"
export SAFEFILE_TEST_SEEDS=${SAFEFILE_TEST_SEEDS:-150} SAFEFILE_TEST_INTERLEAVINGS=${SAFEFILE_TEST_INTERLEAVINGS:-30}
NODE_V8_COVERAGE=$counts node scripts/test.mjs --without .release. --without sim.slow "${suites[@]}"

folders={storage/journal,storage/checkpoint,storage/recovery,index/feed}
failed=0
"$c8" report --temp-directory "$counts" --reports-dir .tools/coverage --reporter text --reporter html --reporter json \
  --include "services/$folders/**" --include "dist/services/$folders/**" \
  --include 'services/write/pipeline/{commit,recover}.ts' --include 'dist/services/write/pipeline/{commit,recover}.js' \
  --check-coverage --per-file --branches 100 --lines 0 --functions 0 --statements 0 || failed=1
node scripts/uncovered.mjs .tools/coverage/coverage-final.json
exit "$failed"
