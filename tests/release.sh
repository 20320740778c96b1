#!/usr/bin/env bash
# Runs every suite on the current commit, and prints a table of the results (docs/testing.md). The results and logs are kept outside of the
# repository, so a run that was interrupted continues with the suites that have no result yet.
#
# Usage: tests/run.sh release [SUITE...]
# The exit code is 0 if all suites have passed, 1 if one has failed, and otherwise 77, because some have not run.
set -euo pipefail
cd "$(dirname "$0")/.."
. tests/Support/need.sh

commit=$(git rev-parse HEAD)
results=$state_folder/release/$commit
mkdir -p "$results"

# A suite may have found a bug just before an interruption. With other seeds, its second run could pass.
[[ -s $results/seed ]] || echo $((RANDOM << 15 | RANDOM)) >"$results/seed"
seed=$(<"$results/seed")

declare -A lanes commands
names=()
suite() { # lane name [arguments of tests/run.sh, if they are more than the name]
  names+=("$2")
  lanes[$2]=$1
  commands[$2]=${3:-$2}
}

# These suites check how long requests take, so they run one after the other.
suite alone large "large --seed $seed"
suite alone soak "soak 6 --seed $seed"
suite alone tenants "fuzz tenants --seconds 300 --seed $seed"
suite alone fuzz "fuzz 30000 --seed $seed"
suite alone overload
suite alone console
suite alone todo
suite alone docker
suite alone kubernetes
# It calls dpkg, which fails if another suite is installing its packages.
suite alone packages

# Its load is light, and it checks no time limits. So it runs during "large", instead of making a later lane 20 minutes longer.
suite steady endurance "endurance 20"

# The next two lanes run at the same time. Suites that build into the same folder, or share npm packages, must be in the same lane.
suite first efcore "efcore --quick"
suite first applications
suite first upgrade
suite first aspire
suite first nuget
suite first install
suite first systemd
suite first platforms

suite second libsql
suite second orms
suite second vectors
suite second openapi
suite second s3

# The simulators use virtual time, so their two lanes run from the start, whenever the other suites leave a processor idle. The seeds of
# "coverage" are new ones too, so it adds to the search. Raft's seeds from 1,000,000 on also write log files, and are much slower.
suite idle-first mutations
suite idle-second raft "simulate raft --from $((seed % 99 * 10000)) --seeds 10000"
suite idle-second raft-files "simulate raft --from $((1000000 + seed)) --seeds 200"
suite idle-second coverage "coverage $seed"
suite idle-second simulate "simulate --from $((seed / 100 * 100 + 200)) --seeds 50"

# As in CI. Only the release builds the projects in tests/Ecosystem, so nothing else would analyze their code.
export StrictBuild=true

# Builds must start no servers, because the other lanes would use them, at the same low priority. The simulators create and delete
# thousands of files, which takes much less processor time in memory.
when_idle=(nice -n 19 env UseSharedCompilation=false MSBUILDDISABLENODEREUSE=1 DOTNET_TieredPGO=0)
# Containers have only a tiny /dev/shm, with the option "noexec".
! findmnt -t tmpfs -O nonoexec /dev/shm >/dev/null || when_idle+=(TMPDIR=/dev/shm)

# A suite that hangs must not keep the others from running. On two cores, the idle lanes get little time until all others have ended.
time_limit=150m
idle_time_limit=10h

is_unchanged() { [[ $(git rev-parse HEAD) == "$commit" && -z $(git status --porcelain) ]]; }

result_of() { # name
  cut -f 1 "$results/$1.result" 2>/dev/null || echo "not run"
}

# A failure stays in the table, because a test that fails once has a bug. Only a suite that could not run gets another chance.
is_due() { [[ $(result_of "$1") == "not run" ]]; }

is_any_due() {
  local name
  for name in "${selected[@]}"; do
    ! is_due "$name" || return 0
  done
  return 1
}

run_suite() { # name
  local start=$SECONDS status=0 result priority=() limit=$time_limit arguments
  [[ ${lanes[$1]} != idle-* ]] || { priority=("${when_idle[@]}"); limit=$idle_time_limit; }
  read -ra arguments <<<"${commands[$1]}"
  echo "==> ${commands[$1]}"
  timeout --kill-after 1m "$limit" "${priority[@]}" tests/run.sh "${arguments[@]}" >>"$results/$1.log" 2>&1 </dev/null {lock}>&- &
  wait $! || status=$?
  # "timeout" leads a process group. Whatever a suite has left running in it would disturb the next one.
  kill -KILL -- -$! 2>/dev/null || true
  ((status != 124)) || echo "The suite was stopped at its time limit." >>"$results/$1.log"
  case $status in
    0) result=passed ;;
    "$cannot_run_status") result="not run" ;;
    *) result=FAILED ;;
  esac
  is_unchanged || { echo "The files changed while $1 was running, so its result does not count for the commit." >&2; exit 1; }
  printf '%s\t%d\t%s\n' "$result" $((SECONDS - start)) "${commands[$1]}" >"$results/$1.result"
  echo "<== $1: $result after $(format_duration $((SECONDS - start)))"
}

declare -A lane_pids

start_lanes() { # lane...
  local lane name
  for lane in "$@"; do
    (
      # The lane ends before it can take an interrupted suite for a failed one.
      trap 'stop_jobs; exit 130' INT TERM HUP
      for name in "${selected[@]}"; do
        [[ ${lanes[$name]} != "$lane" ]] || ! is_due "$name" || run_suite "$name"
      done
    ) &
    lane_pids[$lane]=$!
  done
}

wait_for_lanes() { # lane...
  local lane
  for lane in "$@"; do
    wait "${lane_pids[$lane]}" || { stop_jobs; print_table || true; echo "The run is incomplete; see the error above." >&2; exit 1; }
  done
}

# Waits, because a suite must remove what it has installed or started before the next run begins.
stop_jobs() {
  trap '' INT TERM HUP
  jobs -p | xargs -r kill 2>/dev/null || true
  wait
}

print_table() {
  local name result seconds command status=0
  # On a build server, the logs disappear with the machine.
  for name in "${selected[@]}"; do
    [[ $(result_of "$name") != FAILED ]] || tail -v -n 150 "$results/$name.log" | cut -c 1-400
  done
  printf '\nCommit %s, with the logs in %s\n\n' "${commit:0:8}" "$results"
  for name in "${selected[@]}"; do
    IFS=$'\t' read -r result seconds command 2>/dev/null <"$results/$name.result" || result="not run" seconds=0 command=${commands[$name]}
    [[ $result != "not run" || ! -s $results/$name.log || ! -e $results/$name.result ]] || command+=": $(tail -n 1 "$results/$name.log")"
    printf '%-12s %-7s %6s  %s\n' "$name" "$result" "$(format_duration "$seconds")" "$command"
    [[ $result != FAILED ]] || status=1
    [[ $result != "not run" ]] || ((status == 1)) || status=$cannot_run_status
  done
  printf '\nThis run took %s.\n' "$(format_duration "$SECONDS")"
  return "$status"
}

selected=("${@:-${names[@]}}")
for name in "${selected[@]}"; do
  [[ -v lanes[$name] ]] || { echo "There is no suite $name in a release. Its suites are: ${names[*]}" >&2; exit 2; }
done

is_unchanged || { echo "Results belong to a commit, but there are uncommitted changes. Commit or stash them first." >&2; exit 2; }
exec {lock}>"$results/lock"
flock --nonblock "$lock" || { echo "The suites of this commit are already running in another process." >&2; exit 2; }
trap 'stop_jobs; print_table || true; exit 130' INT TERM HUP

if is_any_due; then
  # Once and beforehand, because two lanes must not compile the same project at the same time. The compiler's server outlives the build,
  # so it must not inherit the lock.
  echo "==> Building the tests and the native executable"
  need "${full_test_programs[@]}" || exit 1
  packaging/fast-gc.sh dotnet build tests/Full --nologo -v quiet -clp:NoSummary {lock}>&-
  start_lanes idle-first idle-second
  packaging/native.sh --find >/dev/null || packaging/native.sh >/dev/null {lock}>&- || { stop_jobs; exit 1; }
  start_lanes alone steady
  wait_for_lanes alone steady
  start_lanes first second
  wait_for_lanes first second idle-first idle-second
fi
print_table
