#!/usr/bin/env bash
# Tests Prisma, MikroORM and Drizzle 1.0 with a cluster of three nodes. They are too large for the suite "libsql", which CI runs.
# Requires npm with Node.js 26 or newer.
set -euo pipefail
. "$(dirname "$0")/../../Support/need.sh"
. "$(dirname "$0")/../../Support/free-port.sh"
cd "$(dirname "$0")"

need_npm_packages .

# The generator does not use the schema engine, but would download it. It would also report to its makers.
CHECKPOINT_DISABLE=1 PRISMA_SCHEMA_ENGINE_BINARY=/bin/false node_modules/.bin/prisma generate >/dev/null

# Parallel writers wait for each other, and must not time out on a slow machine.
export DISTDB_TIMEOUT=60s

# The tools are in the build that run-cluster.sh uses.
program=$(../../../packaging/native.sh --find || echo "$PWD/../../../artifacts/cluster/bin/DistDb/release/distdb")
PATH=$(dirname "$program"):$PATH
data=$(mktemp -d)
trap 'rm -rf "$data"' EXIT
../../../run-cluster.sh 2 --base-port "$(free_port)" --data "$data" -- node orms.mjs
