#!/usr/bin/env bash
# Builds the command distdb, and installs it as a .NET tool. Needs no root. Run it again to replace an earlier build.
# Usage: packaging/install.sh [DIRECTORY]     default: the directory of your .NET tools, ~/.dotnet/tools
set -euo pipefail
root=$(cd "$(dirname "$0")/.." && pwd -P)
[[ $# -le 1 && ${1:-} != -* ]] || { sed -n '2,3s/^# //p' "$0" >&2; exit 2; }

place=(--global)
(($# == 0)) || place=(--tool-path "$1")
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

echo "Building distdb ..."
dotnet pack "$root/DistDb.csproj" -p:PackAsTool=true -p:StrictBuild=false --artifacts-path "$root/artifacts/install" -o "$work" \
  --nologo -v quiet
# An update would keep an earlier build with the same version.
if dotnet tool list distdb "${place[@]}" >/dev/null 2>&1; then
  dotnet tool uninstall distdb "${place[@]}"
fi
dotnet tool install distdb "${place[@]}" --source "$work"
