#!/usr/bin/env bash
# Compiles the TypeScript into dist/. `compile.sh packages` may leave out what no package needs: tests, benchmarks,
# demo.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
PATH=$PWD/node_modules/.bin:$PATH

project=tsconfig.json
# Both projects write the same files, and neither notices the other's. So a tree that was built whole stays with that.
if [[ ${1:-} == packages && ! -e dist/.tsbuildinfo ]]; then project=tsconfig.packages.json; fi

# The compiler is a Go program. By default it spends a third of its time on garbage, and each of four checkers repeats
# much of the others' work.
export GOGC=${GOGC:-400} GOMEMLIMIT=${GOMEMLIMIT:-1500MiB}
# The command has its own copy of what it shares with the replica. As a reference, tsc would leave it out of dist/.
tsc -b --checkers 1 clients/cli/services
tsc -b --checkers 1 "$project"
