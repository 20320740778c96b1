#!/usr/bin/env bash
# Tests libSQL's clients, the migrations of tools that use them, and a SQLite extension, with a cluster of three nodes.
# Requires npm with Node.js 26 or newer.
# Usage: tests/run.sh libsql [concurrency [TEXT]]
#   concurrency   only compare the concurrent programs with a file, or those whose names contain the text
set -euo pipefail
. "$(dirname "$0")/../../Support/need.sh"
. "$(dirname "$0")/../../Support/free-port.sh"
cd "$(dirname "$0")"

# Skip install scripts: one would build an unused native driver, which takes minutes.
need_npm_packages .

# Parallel writers wait for each other, and must not time out on a slow machine.
export DISTDB_TIMEOUT=60s
DISTDB_EXTENSIONS=$PWD/node_modules/@photostructure/sqlite-vec/dist/linux-$(node -p process.arch)
export DISTDB_EXTENSIONS

# The tools are in the build that run-cluster.sh uses.
program=$(../../../packaging/native.sh --find || echo "$PWD/../../../artifacts/cluster/bin/DistDb/release/distdb")
PATH=$(dirname "$program"):$PATH
data=$(mktemp -d)
trap 'rm -rf "$data"' EXIT
if [[ ${1:-} == concurrency ]]; then
  ../../../run-cluster.sh 2 --base-port "$(free_port)" --data "$data" -- node concurrency.mjs "$data" "${2:-}"
  exit
fi

../../../run-cluster.sh 2 --base-port "$(free_port)" --data "$data" -- \
  sh -c "node clients.mjs && node transactions.mjs && node concurrency.mjs '$data' && node failover.mjs &&
    node sqlite-vec.mjs '$data' && node migrations.mjs '$data'"
node restarts.mjs "$data"
node continuity.mjs "$data" "$(free_port)"
node routes.mjs
node move.mjs "$data"
