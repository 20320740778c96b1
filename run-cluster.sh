#!/usr/bin/env bash
# Builds DistDb, and runs "distdb cluster" with the same arguments: a master and n nodes on this machine, until Ctrl-C.
# Usage: run-cluster.sh <n> [--base-port PORT] [--data DIRECTORY] [--fresh] [--tls] [-- COMMAND...]
# This script must run with the bash 3.2 and the BSD tools of macOS.
set -euo pipefail
# Without symbolic links: with two paths for one directory, the build misses the packages of referenced projects.
root=$(cd "$(dirname "$0")" && pwd -P)

fail() {
  echo "run-cluster.sh: $1" >&2
  exit 1
}

# The build's output shows the progress; after the first empty line, it is a summary.
omit_summary() {
  while IFS= read -r line && [[ -n ${line%$'\r'} ]]; do
    printf '%s\n' "$line"
  done
  cat >/dev/null
}

# A native build starts much faster, but takes minutes to build. So it is used if it is up to date, but not built here.
if native=$("$root/packaging/native.sh" --find); then
  exec "$native" cluster "$@"
fi

command -v dotnet >/dev/null || fail "the build requires the .NET SDK 11 or newer; see https://dotnet.microsoft.com/download"
# With a separate directory, other builds do not replace the files of running nodes. The compiler runs too briefly to gain from recompiling
# its own code.
echo "Building ..."
DOTNET_NOLOGO=1 DOTNET_SYSTEM_GLOBALIZATION_INVARIANT=1 DOTNET_TieredPGO=0 DOTNET_TC_CallCountThreshold=300 \
  dotnet build "$root/DistDb.csproj" -c Release --artifacts-path "$root/artifacts/cluster" \
  -v minimal --nologo -tl:off | omit_summary || fail "the build failed."
exec dotnet "$root/artifacts/cluster/bin/DistDb/release/distdb.dll" cluster "$@"
