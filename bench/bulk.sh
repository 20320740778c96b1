#!/usr/bin/env bash
# Measures the processor time and memory of statements that change a large table, and of their rollback, on a node and in plain SQLite.
# Options: see --help. Example: bench/bulk.sh --megabytes 300
set -euo pipefail

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd -P)
. "$root/bench/build.sh"
"${bench[@]}" bulk "$@"
