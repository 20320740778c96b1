#!/usr/bin/env bash
# Measures what it costs when a follower returns, or a new node joins. NATIVE_DISTDB names another executable to measure.
# Options: see --help. Example: bench/catch-up.sh --databases 20
set -euo pipefail

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd -P)
. "$root/bench/build.sh"
"${bench[@]}" catch-up "$@"
