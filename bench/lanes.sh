#!/usr/bin/env bash
# Measures how long writes wait while another database is migrated, and the rate of writes that are scattered over many databases.
# Options: see --help. Example: bench/lanes.sh --megabytes 300
set -euo pipefail

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd -P)
. "$root/bench/build.sh"
"${bench[@]}" lanes "$@"
