#!/usr/bin/env bash
# Upgrades a cluster under load from an earlier version to this one, node by node: postponed, back again, and completely.
# Usage: tests/run.sh upgrade [REVISION]
#   REVISION  the earlier version; default: the oldest in tests/Fixtures/release-*.commit, which speaks ProtocolVersion.Oldest
set -euo pipefail
cd "$(dirname "$0")/../../.."

release=$(find tests/Fixtures -name 'release-*.commit' | sort --version-sort | sed -n 1p)
revision=${1:-$(cat "$release")}
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
git log -1 --format='Building %h: %s' "$revision"
git archive "$revision" | tar -x -C "$work"
# Disable the NuGet audit, because new advisories for the release's pinned packages would fail its build.
dotnet build "$work/DistDb.csproj" -c Release -p:BuildConsole=false -p:RunAnalyzers=false -p:StrictBuild=false -p:NuGetAudit=false \
  -o "$work/previous" --nologo -v quiet
PREVIOUS_DISTDB=$work/previous/distdb dotnet test tests/Full --nologo --filter Suite=upgrade
