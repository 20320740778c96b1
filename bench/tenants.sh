#!/usr/bin/env bash
# Measures backups, a restore, a migration, new tokens and a join with many databases. NATIVE_DISTDB names another executable to measure.
# Options: see --help. Example: bench/tenants.sh --baseline ../previous/distdb --databases 200 --only join
set -euo pipefail

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd -P)
. "$root/bench/build.sh"
"${bench[@]}" tenants "$@"
