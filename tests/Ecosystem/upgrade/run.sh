#!/usr/bin/env bash
# Upgrades a cluster under load from an earlier version to this one: node by node if the two can work together, and otherwise all at once.
# Usage: tests/run.sh upgrade [REVISION]
#   REVISION  the earlier version; default: the newest in tests/Fixtures/release-*.commit
set -euo pipefail
cd "$(dirname "$0")/../../.."

release=$(find tests/Fixtures -name 'release-*.commit' | sort --version-sort | tail -n 1)
revision=${1:-$(cat "$release")}
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
git log -1 --format='Building %h: %s' "$revision"
git archive "$revision" | tar -x -C "$work"
# Disable the NuGet audit, because new advisories for the release's pinned packages would fail its build.
dotnet build "$work/DistDb.csproj" -c Release -p:BuildConsole=false -p:RunAnalyzers=false -p:StrictBuild=false -p:NuGetAudit=false \
  -o "$work/previous" --nologo -v quiet
PREVIOUS_DISTDB=$work/previous/distdb dotnet test tests/Full --nologo --filter Suite=upgrade
