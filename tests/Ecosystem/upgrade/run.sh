#!/usr/bin/env bash
# Upgrades a cluster under load from the previous release to this version: one node at a time, and with a stop of all nodes. It also
# upgrades this version to a copy of it that claims the next protocol version and log format.
# Usage: tests/run.sh upgrade [REVISION]
#   REVISION  the previous release; default: the newest in tests/Fixtures/release-*.commit that has an older protocol
set -euo pipefail
cd "$(dirname "$0")/../../.."

protocol_of() { git grep -h 'const int Current = ' "$1" -- '*/ProtocolVersion.cs'; }

revision=${1:-}
for release in $(find tests/Fixtures -name 'release-*.commit' | sort --version-sort --reverse); do
  [[ -n $revision || $(protocol_of "$(<"$release")") == "$(protocol_of HEAD)" ]] || revision=$(<"$release")
done
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

build() { # name, with the sources as a tar archive on the standard input
  mkdir "$work/$1"
  tar -x -C "$work/$1"
  if [[ $1 == next ]]; then
    sed -i -E 's/(const int Current = \w+);/\1 + 1;/' "$work/next/Node/Commands/ProtocolVersion.cs"
    sed -i -E 's/(const long NewestFormat = \w+);/\1 + 1;/' "$work/next/Node/Storage/LogHeader.cs"
  fi
  # Disable the NuGet audit, because new advisories for the release's pinned packages would fail its build.
  dotnet build "$work/$1/DistDb.csproj" -c Release -p:BuildConsole=false -p:RunAnalyzers=false -p:StrictBuild=false -p:NuGetAudit=false \
    -o "$work/$1-program" --nologo -v quiet
}

git log -1 --format='Building %h: %s' "$revision"
git archive "$revision" | build previous
echo "Building this version with the next protocol"
git ls-files -z --cached --others --exclude-standard | tar -c --null --ignore-failed-read -T - | build next
PREVIOUS_DISTDB=$work/previous-program/distdb NEXT_DISTDB=$work/next-program/distdb dotnet test tests/Full --nologo --filter Suite=upgrade
