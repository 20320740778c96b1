#!/usr/bin/env bash
# Builds the project, runs all tests, and checks the formatting. Requires the .NET SDK 10, and reports other missing programs.
# Usage: tests/run.sh [--quick | arguments of dotnet test]
#   --quick  only unit tests and a few tests with a cluster; does not build the web console and the benchmarks
set -euo pipefail
cd "$(dirname "$0")/.."
. tests/need.sh

has_npm() {
  command -v npm >/dev/null && node -e 'process.exit(parseInt(process.versions.node) >= 20 ? 0 : 1)'
}

if (($# == 0)); then
  need sqlite3=sqlite3 dnsmasq=dnsmasq-base
  command -v clang >/dev/null || need gcc=build-essential
  # Report the programs for the npm checks now, not after the build.
  ! has_npm || { need promtool=prometheus; need_chromium; }
else
  need sqlite3=sqlite3
fi

# These processes are too short for recompiling frequently used code.
export DOTNET_TieredPGO=0 DOTNET_TC_CallCountThreshold=300
build=(tests/DistDb.slnx)
[[ ${1:-} != --quick ]] || build=(tests/DistDb.Tests.csproj -p:BuildConsole=false)
dotnet build "${build[@]}" -c Release --nologo -v quiet

# The tests start hundreds of nodes for a few seconds each. Native nodes start much faster, but take minutes to build. So only a complete
# run builds them; other runs use them if they are up to date.
NATIVE_DISTDB=$(packaging/native.sh --find) || { (($# > 0)) || NATIVE_DISTDB=$(packaging/native.sh); }
export NATIVE_DISTDB

arguments=("$@")
if [[ ${1:-} == --quick ]]; then
  quick='(FullyQualifiedName~Tests.Database.&FullyQualifiedName!~RandomSchema&FullyQualifiedName!~DatabaseSetTests)'
  for name in Architecture Commands Raft Storage.RaftStorageTests Telemetry Tls Transport \
    Replication.ForwardingTests Cluster.StructuredTests Cluster.UpgradeTests; do
    quick+="|FullyQualifiedName~DistDb.Tests.$name"
  done
  arguments=(--filter "$quick" "${@:2}")
fi

log=$(mktemp)
trap 'rm -f "$log" "$log.console"' EXIT
status=0
dotnet test tests/DistDb.Tests.csproj -c Release --no-build --nologo --logger "console;verbosity=normal" "${arguments[@]}" |
  tee "$log" || status=$?

if (($# == 0)); then
  if has_npm; then
    # The browser's tests take as long as all other scripts together, and use only one core.
    tests/console.sh >"$log.console" 2>&1 &
    console=$!
  fi
  tests/efcore.sh --quick || { echo "tests/efcore.sh failed." >&2; status=1; }
  tests/aspire.sh || { echo "tests/aspire.sh failed." >&2; status=1; }
  if has_npm; then
    for script in api clients objects; do
      "tests/$script.sh" || { echo "tests/$script.sh failed." >&2; status=1; }
    done
    wait "$console" || { echo "tests/console.sh failed." >&2; status=1; }
    cat "$log.console"
    tests/todo.sh || { echo "tests/todo.sh failed." >&2; status=1; }
  else
    echo "Skipped tests/api.sh, clients.sh, objects.sh, console.sh and todo.sh, which require npm with Node.js 20 or newer."
  fi
fi

# The build checks the code style; this checks the formatting.
dotnet tool restore --verbosity quiet
dotnet csharpier check . || {
  echo "To format the code, run: dotnet csharpier format ." >&2
  status=1
}

# Print the failures again at the end.
sed -nE '/^  Failed /,/^(  (Passed|Skipped) |\[xUnit|Test Run )/{/^(  (Passed|Skipped) |\[xUnit|Test Run )/d;p}' "$log" |
  cut -c 1-400 | head -n 300

# Print a summary whose format does not depend on the version of the test runner.
count() { sed -nE "s/^ *$1: *([0-9]+).*/\1/p" "$log" | tail -n 1; }
passed=$(count Passed)
failed=$(count Failed)
echo "${passed:-0} passed, ${failed:-0} failed"
if [ "${passed:-0}" = 0 ]; then
  echo "No test ran." >&2
  exit 1
fi
exit "$status"
