#!/usr/bin/env bash
# Builds the project, runs tests, and checks the formatting. Requires the .NET SDK 10. Installs missing Debian packages if it may; otherwise
# it skips their tests, and lists these at the end. With FAIL_IF_SKIPPED=yes, it then fails.
#
# Usage: tests/run.sh                       all tiers, and short forms of most suites
#        tests/run.sh TIER [--filter TEXT]  unit, integration or system; only tests whose names contain the text
#        tests/run.sh --filter TEXT         the same in all tiers
#        tests/run.sh SUITE [arguments]     simulate, soak, overload, fuzz, efcore, aspire, nuget, libsql, openapi, s3, console, todo,
#                                           platforms, packages, upgrade, docker or kubernetes; see docs/testing.md
set -euo pipefail
cd "$(dirname "$0")/.."
. tests/Support/need.sh

declare -A suites=(
  [efcore]=EfCoreSpecification [aspire]=Aspire [nuget]=NuGet [libsql]=libsql [openapi]=openapi [s3]=s3 [console]=console
  [todo]=console/todo [packages]=packages [upgrade]=upgrade
  [platforms]=platforms [docker]=containers/docker [kubernetes]=containers/kubernetes
)

usage() {
  sed -nE '/^# Usage/,/^set /s/^# //p' tests/run.sh
}

# Returns whether the programs exist. Otherwise records that something is skipped.
can_run() { # what program...
  local program
  for program in "${@:2}"; do
    if [[ $program == Node.js ]]; then has_npm; else has "$program"; fi ||
      { echo "$1: requires $program" >>"$logs/skipped"; return 1; }
  done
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
  has clang || can_run "the native build" gcc || return 0
  packaging/native.sh --find || packaging/native.sh
}

test_csharp() {
  dotnet test tests/DistDb.Tests.csproj -c Release --no-build --nologo --logger "console;verbosity=normal" --filter "$filter" | tee "$log"
}

# Uses the time in which the C# tests wait for nodes. The suites then find their builds and packages up to date.
prepare_suites() {
  renice -n 10 -p "$BASHPID" >/dev/null
  run_step "the builds of the suites" build_suites
}

build_suites() {
  local folder
  for folder in tests/Ecosystem/EfCoreSpecification tests/Ecosystem/Aspire samples/todo; do
    dotnet build "$folder" -c Release --nologo -v quiet || return
  done
  has_npm || return 0
  for folder in openapi libsql s3 console; do
    need_npm_packages "tests/Ecosystem/$folder" || return
  done
}

# Runs a command, and prints its output afterwards. If it fails, the summary repeats the end of that output.
run_step() { # name command...
  local output result=0
  output=$(mktemp "$logs/output.XXXXXX")
  echo "Running $1 ..."
  # Not a pipe, whose reader would wait for any process that a failed command leaves behind.
  "${@:2}" >"$output" 2>&1 || result=1
  cat "$output"
  ((result == 0)) || { echo "Failed: $1"; tail -n 80 "$output" | cut -c 1-400 | sed 's/^/  /'; } >>"$logs/failed"
  return "$result"
}

run_suite() { # name required-programs arguments...
  # shellcheck disable=SC2086
  can_run "tests/run.sh $1" $2 || return 0
  run_step "tests/run.sh $1" tests/run.sh "$1" "${@:3}"
}

test_console_and_windows() {
  local result=0
  run_suite console "Node.js $(find_chromium)" || result=1
  run_suite platforms "wine curl" --quick || result=1
  return "$result"
}

test_clients() {
  local result=0
  run_suite efcore "" --quick || result=1
  run_suite aspire "" || result=1
  run_suite openapi "Node.js curl promtool" || result=1
  run_suite libsql Node.js || result=1
  run_suite s3 "Node.js curl jq" || result=1
  run_suite todo "Node.js $(find_chromium)" || result=1
  return "$result"
}

has dotnet || { echo "The tests require the .NET SDK 10; see https://dotnet.microsoft.com/download" >&2; exit 1; }
case ${1:-} in
  "") tier=all ;;
  --filter) tier=any ;;
  unit | integration | system) tier=$1; shift ;;
  simulate | soak | overload | fuzz) exec dotnet run -c Release --project tests -- "$@" ;;
  -h | --help) usage; exit ;;
  *)
    [[ -v suites[$1] ]] || { usage >&2; exit 2; }
    exec "tests/Ecosystem/${suites[$1]}/run.sh" "${@:2}"
    ;;
esac

filter=FullyQualifiedName~DistDb.Tests.
[[ $tier == all || $tier == any ]] || filter+=${tier^}.
if (($# > 0)); then
  [[ $# == 2 && $1 == --filter ]] || { usage >&2; exit 2; }
  filter+="&($2)"
fi

programs=()
if [[ $tier != unit ]]; then
  programs+=(sqlite3=sqlite3 curl=curl jq=jq openssl=openssl dnsmasq=dnsmasq-base pg_ctl=postgresql)
  has clang || programs+=(gcc=build-essential)
fi
[[ $tier != all ]] || programs+=(wine=wine)
if [[ $tier == all ]] && has_npm; then
  programs+=(promtool=prometheus "$(find_chromium)=chromium-headless-shell")
fi
need "${programs[@]}" || echo "Continuing without these tests."

# These processes are too short for recompiling frequently used code.
export DOTNET_TieredPGO=0 DOTNET_TC_CallCountThreshold=300
logs=$(mktemp -d)
log=$logs/csharp
trap 'rm -rf "$logs"' EXIT

# The tests start hundreds of nodes for a few seconds each. Native nodes start much faster, but take minutes to build. So only a complete
# run builds them; other runs use them if they are up to date.
echo "Building ..."
if [[ $tier == all ]]; then
  run_both restore_packages build_console
  run_both build_solution build_native
elif [[ $tier == unit || $tier == integration ]]; then
  dotnet build tests/DistDb.Tests.csproj -p:BuildConsole=false -c Release --nologo -v quiet
else
  build_solution
fi
NATIVE_DISTDB=$(packaging/native.sh --find) || true
export NATIVE_DISTDB

status=0
if [[ $tier == all ]]; then
  run_both test_csharp prepare_suites || status=1
  run_both test_console_and_windows test_clients || status=1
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
  cut -c 1-400 | sed -n 1,300p
[[ ! -e $logs/failed ]] || cat "$logs/failed"

# The test runner prints the reason in the line after a skipped test.
sed -nE '/^\[xUnit.* \[SKIP\]$/{n;s/^\[[^]]*\] *//p}' "$log" | sort | uniq -c |
  sed -E 's/^ *([0-9]+) (.)/\1 C# tests: \l\2/' >>"$logs/skipped"
if [[ -s $logs/skipped ]]; then
  echo "Skipped:"
  sed 's/^/  /' "$logs/skipped"
  has_npm || echo "Node.js must be version 20.19 or newer, with npm: https://nodejs.org/en/download"
  [[ -z ${FAIL_IF_SKIPPED:-} ]] || { echo "With FAIL_IF_SKIPPED, this is a failure." >&2; status=1; }
fi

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
