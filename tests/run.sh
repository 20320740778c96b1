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

# Runs two commands at once, and fails if one of them fails. The output of the second one is printed at the end.
run_both() { # command command
  local second result=0
  # Background commands ignore Ctrl-C unless they handle it.
  (trap 'exit 130' INT; "$2") >"$logs/second" 2>&1 &
  second=$!
  "$1" || result=1
  wait "$second" || result=1
  cat "$logs/second"
  return "$result"
}

restore_packages() {
  dotnet restore tests/DistDb.slnx -v quiet
}

# Both the regular and the native build contain the console, and would write it to the same folder.
build_console() {
  dotnet msbuild Node -t:BuildConsole -p:ImportProjectExtensionProps=false -p:ImportProjectExtensionTargets=false -nologo -v:quiet
}

build_solution() {
  dotnet build tests/DistDb.slnx -c Release --nologo -v quiet
}

build_native() {
  packaging/native.sh --find || packaging/native.sh
}

test_csharp() {
  dotnet test tests/DistDb.Tests.csproj -c Release --no-build --nologo --logger "console;verbosity=normal" "${arguments[@]}" | tee "$log"
}

# Uses the time in which the C# tests wait for nodes. The scripts then find their builds and packages up to date.
prepare_scripts() {
  local folder
  renice -n 10 -p "$BASHPID" >/dev/null
  for folder in tests/EfCore tests/Aspire samples/todo; do
    dotnet build "$folder" -c Release --nologo -v quiet || return
  done
  has_npm || return 0
  for folder in api-tools clients object-stores console; do
    need_npm_packages "tests/$folder" || return
  done
}

run_script() { # name arguments...
  "tests/$1.sh" "${@:2}" || { echo "tests/$1.sh failed." >&2; return 1; }
}

test_console() {
  ! has_npm || run_script console
}

test_clients() {
  local script result=0
  run_script efcore --quick || result=1
  run_script aspire || result=1
  if has_npm; then
    for script in api clients objects todo; do
      run_script "$script" || result=1
    done
  else
    echo "Skipped tests/api.sh, clients.sh, objects.sh, console.sh and todo.sh, which require npm with Node.js 20 or newer."
  fi
  return "$result"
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
logs=$(mktemp -d)
log=$logs/csharp
trap 'rm -rf "$logs"' EXIT

# The tests start hundreds of nodes for a few seconds each. Native nodes start much faster, but take minutes to build. So only a complete
# run builds them; other runs use them if they are up to date.
echo "Building ..."
if (($# == 0)); then
  run_both restore_packages build_console
  run_both build_solution build_native
elif [[ $1 == --quick ]]; then
  dotnet build tests/DistDb.Tests.csproj -p:BuildConsole=false -c Release --nologo -v quiet
else
  build_solution
fi
NATIVE_DISTDB=$(packaging/native.sh --find) || true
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

status=0
if (($# == 0)); then
  run_both test_csharp prepare_scripts || status=1
  run_both test_console test_clients || status=1
else
  test_csharp || status=1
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
