#!/usr/bin/env bash
# Upgrades a cluster under load from an earlier version to this one, node by node, and downgrades it again.
# Usage: tests/upgrade.sh [REVISION]
#   REVISION  the earlier version; default: the last commit with the previous protocol version
set -euo pipefail
cd "$(dirname "$0")/.."

revision=${1:-$(git log -1 --format=%H -G 'int Current =' -- Node/Commands/ProtocolVersion.cs)^}
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
git log -1 --format='Building %h: %s' "$revision"
git archive "$revision" | tar -x -C "$work"
dotnet build "$work/DistDb.csproj" -c Release -p:BuildConsole=false -p:RunAnalyzers=false -o "$work/previous" --nologo -v quiet
PREVIOUS_DISTDB=$work/previous/distdb tests/run.sh --filter RollingUpgradeTests
