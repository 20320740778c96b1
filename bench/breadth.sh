#!/usr/bin/env bash
# Times everyday jobs through every interface, on three nodes, on PostgreSQL with two standbys and on a plain file, and prints a Markdown
# table with the worst job first. Requires the Debian packages postgresql, sqlite3, curl, time and unzip.
# To measure the native executable: NATIVE_DISTDB=$(packaging/native.sh) bench/breadth.sh
# Options: see --help. Example: bench/breadth.sh --jobs 'import-*,delete' --rows 300000 --rounds 3
set -euo pipefail

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd -P)
# shellcheck source=bench/build.sh
. "$root/bench/build.sh"
"${bench[@]}" breadth "$@"
