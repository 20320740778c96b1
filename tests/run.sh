#!/usr/bin/env bash
# Runs the tests that "dotnet test" leaves out, because they need Linux, other programs or more time (docs/testing.md).
#
# Usage: tests/run.sh [--install] SUITE [arguments]
#   --install                  install missing Debian packages, instead of printing the command for that
#
#   full [--filter TEXT]       the integration and system tests, or those whose names contain the text
#   large [--longest] [--seed N] [--filter TEXT]
#                              all C# tests in their large form, by default with a new seed; a filter selects from "full"
#   simulate, simulate raft, soak, endurance, overload, fuzz, fuzz tenants
#                              random search; each has --help
#   mutations, coverage        whether the simulator finds deliberate bugs, and which lines it reaches
#   libsql, orms, vectors, openapi, console, todo, efcore, applications, aspire, s3, nuget, install, upgrade,
#   platforms, packages, systemd, docker, kubernetes
#                              other programs, libraries and systems
#   release [SUITE...]         all of these on the current commit, or only the named ones
set -euo pipefail
cd "$(dirname "$0")/.."
. tests/Support/need.sh

declare -A folders=(
  [efcore]=EfCoreSpecification [aspire]=Aspire [nuget]=NuGet [libsql]=libsql [openapi]=openapi [s3]=s3 [console]=console
  [todo]=console/todo [packages]=packages [upgrade]=upgrade [applications]=applications [vectors]=vectors [install]=install
  [orms]=orms [platforms]=platforms [systemd]=systemd [docker]=containers/docker [kubernetes]=containers/kubernetes
)

usage() {
  sed -nE '/^# Usage/,/^set /s/^# ?//p' tests/run.sh
}

wrong_usage() {
  usage >&2
  exit 2
}

# Runs tests of tests/Full. A test whose program is missing is skipped, unless $fails_skips is true.
test_full() { # filter
  need "${full_test_programs[@]}" || echo "Their tests cannot run."
  # Unlike "dotnet test", this also builds the console, which some of these tests load.
  dotnet build tests/Full --nologo -v quiet -clp:NoSummary || return
  dotnet test tests/Full --no-build --nologo --filter "$1" -- "xUnit.FailSkips=$fails_skips"
}

# Builds the native executable, unless it is up to date.
need_native() {
  need "${full_test_programs[@]}"
  [[ -z $NATIVE_DISTDB ]] || return 0
  phase "build the native executable" packaging/native.sh
  NATIVE_DISTDB=$(packaging/native.sh --find)
}

need_mounts() {
  unshare --mount mount -t tmpfs tmpfs /mnt 2>/dev/null ||
    cannot_run "This suite mounts small disks, so it requires root, and permission to mount."
}

has dotnet || { echo "The tests require the .NET SDK 11 or newer; see https://dotnet.microsoft.com/download" >&2; exit 1; }
if [[ ${1:-} == --install ]]; then
  export INSTALL_PACKAGES=yes
  shift
fi
fails_skips=false
[[ -z ${INSTALL_PACKAGES:-} ]] || fails_skips=true

# The tests start hundreds of nodes for a few seconds each. Native nodes start ten times faster, but take minutes to build. So they are used
# if they are up to date, and built only for long runs.
NATIVE_DISTDB=$(packaging/native.sh --find) || true
export NATIVE_DISTDB

suite=${1:-none}
shift || true
case $suite in
  full)
    [[ $# == 0 || ($# == 2 && $1 == --filter) ]] || wrong_usage
    . tests/Support/phases.sh
    (($# > 0)) || need_native
    test_full "Suite!=large&Suite!=upgrade${2:+&($2)}"
    ;;
  large)
    [[ ${1:-} != --longest ]] || { export LONGEST_TESTS=yes; shift; }
    [[ ${1:-} != --seed || $# -lt 2 ]] || { DISTDB_TEST_SEED=$2; shift 2; }
    [[ $# == 0 || ($# == 2 && $1 == --filter) ]] || wrong_usage
    full_test_programs+=(pg_ctl=postgresql)
    export DISTDB_TEST_SEED=${DISTDB_TEST_SEED:-$((RANDOM << 15 | RANDOM))}
    (($# > 0)) || { need_mounts; need_npm; need "${full_test_programs[@]}"; fails_skips=true; }
    . tests/Support/phases.sh
    if (($# == 0)); then
      need_native
      # The suites "simulate" and "coverage" run those seeds.
      phase "DISTDB_TEST_SEED=$DISTDB_TEST_SEED dotnet test" \
        dotnet test --filter 'FullyQualifiedName!~.Simulator.SimulationTests.Random' || true
    fi
    phase "DISTDB_TEST_SEED=$DISTDB_TEST_SEED integration and system tests" test_full "Suite!=upgrade${2:+&($2)}"
    ;;
  simulate | soak | endurance | overload | fuzz)
    [[ "$suite ${1:-}" != "fuzz tenants" ]] || need_mounts
    exec dotnet run --project tests/Full -- "$suite" "$@"
    ;;
  mutations | coverage) exec "tests/Simulator/$suite.sh" "$@" ;;
  release) exec tests/release.sh "$@" ;;
  -h | --help) usage ;;
  *)
    [[ -v folders[$suite] ]] || wrong_usage
    exec "tests/Ecosystem/${folders[$suite]}/run.sh" "$@"
    ;;
esac
