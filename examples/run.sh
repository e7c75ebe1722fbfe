#!/usr/bin/env bash
# Builds and starts the example. `run.sh test` runs the test of each program, and `run.sh check` lints them.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

for client in go python; do bash "clients/$client/dev.sh" toolchain; done
make -s build
bash clients/python/dev.sh build
export PATH="$PWD/examples/bin:$PWD/node_modules/.bin:$PWD/.tools/python/venv/bin:$PATH:/usr/local/go/bin"
REDIS_SERVER_BIN=$(scripts/ensure-redis.sh)
export REDIS_SERVER_BIN PYTHONPATH="$PWD/clients/python"

case "${1:-start}" in
  start)
    go build -C examples/gateway -buildvcs=false -o "$PWD/dist/examples/gateway" .
    exec node dist/examples/start.js
    ;;
  test)
    node --test dist/examples/web/documents.test.js
    python -m pytest -q -p safefile.testing examples/worker
    go test -C examples/gateway -vet=off -count=1 .
    ;;
  check)
    biome check --error-on-warnings examples
    python -m ruff format --check examples
    python -m ruff check examples
    (cd clients/python && python -m mypy ../../examples/worker)
    gofmt -d examples
    go vet -C examples/gateway .
    ;;
  *)
    echo "usage: run.sh [test | check]" >&2
    exit 2
    ;;
esac
