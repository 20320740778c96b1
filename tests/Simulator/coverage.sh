#!/usr/bin/env bash
# Reports which lines of Cluster, Lanes, Repair and Requests the simulator's random seeds reach, and fails below 85 %.
#
# Usage: tests/Simulator/coverage.sh [FIRST_SEED]
set -euo pipefail
cd "$(dirname "$0")/../.."

results=$(mktemp -d)
trap 'rm -rf "$results"' EXIT
DISTDB_TEST_SEED=${1:-1} dotnet test tests/DistDb.Tests.csproj --filter Random_seeds_pass --results-directory "$results" \
  --collect 'Code Coverage;Format=cobertura' \
  -- 'DataCollectionRunSettings.DataCollectors.DataCollector.Configuration.CodeCoverage.ModulePaths.Include.ModulePath=.*DistDb.Node.*dll'

# A line is in the report once for each method that has code in it.
awk -F '"' '
  /<class / {
    file = ""
    for (i = 1; i < NF; i++) {
      if ($i ~ /filename=$/ && sub(/.*\/Node\//, "", $(i + 1)) && $(i + 1) ~ /^(Cluster|Lanes|Repair|Requests)\//) file = $(i + 1)
    }
  }
  /<line / && file != "" { hits[file, $2] += $4 }
  END {
    for (key in hits) {
      split(key, part, SUBSEP)
      all++
      if (hits[key] > 0) reached++; else missed[part[1]]++
    }
    for (file in missed) printf "%5d lines missed in %s\n", missed[file], file | "sort -rn"
    close("sort -rn")
    printf "The seeds reach %d of %d lines: %.1f %%.\n", reached, all, 100 * reached / all
    exit reached < 0.85 * all
  }' "$(find "$results" -name '*.cobertura.xml' | head -1)"
