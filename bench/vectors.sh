#!/usr/bin/env bash
# Times the search for the ten nearest vectors with 768 dimensions, in turns: on a node over HTTP, and with libSQL on a file.
# Usage: bench/vectors.sh [ROWS]. The default is 10,000 rows. Requires npm with Node.js 26 or newer.
set -euo pipefail
cd "$(dirname "$0")/.."
. tests/Support/need.sh
. tests/Support/free-port.sh

need_npm_packages tests/Ecosystem/libsql
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
./run-cluster.sh 2 --base-port "$(free_port)" --data "$work" -- node bench/vectors.mjs "$work/libsql.db" "${1:-10000}"
