#!/usr/bin/env bash
# Measures how speed, memory, file sizes and start time depend on the number of rows, nodes, databases and writes, and the size of values.
# With --only megabytes,tenants, it measures how long imports, verifications, backups and crashes pause the writes of a large cluster.
# Options: see --help. Example: bench/grow.sh --only rows --rows 10000,1000000
set -euo pipefail

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd -P)
. "$root/bench/build.sh"
"${bench[@]}" grow "$@"
