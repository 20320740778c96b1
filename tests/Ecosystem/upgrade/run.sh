#!/usr/bin/env bash
# Upgrades a cluster under load from an earlier version to this one, node by node, and downgrades it again.
# Usage: tests/run.sh upgrade [REVISION]
#   REVISION  the earlier version; default: the newest release, or before the first one the last commit
set -euo pipefail
cd "$(dirname "$0")/../../.."

revision=${1:-$(git describe --tags --abbrev=0 --match 'v*' 2>/dev/null || echo HEAD)}
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
git log -1 --format='Building %h: %s' "$revision"
git archive "$revision" | tar -x -C "$work"
dotnet build "$work/DistDb.csproj" -c Release -p:BuildConsole=false -p:RunAnalyzers=false -o "$work/previous" --nologo -v quiet
PREVIOUS_DISTDB=$work/previous/distdb tests/run.sh system --filter RollingUpgradeTests
