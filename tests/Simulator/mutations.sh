#!/usr/bin/env bash
# Tests the simulator: for each deliberate bug in mutation-list.sh, some seed must fail that passes without the bug.
#
# Usage: tests/run.sh mutations [NAME...]
# A mutation first tries the seed that found it last time, and then up to SEEDS others (default 200), beginning with FROM (default 0).
set -euo pipefail
cd "$(dirname "$0")/../.."
. tests/Support/need.sh

# Replacements contain "&", which would otherwise stand for the replaced text.
shopt -u patsub_replacement 2>/dev/null || true

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
last_seeds=$state_folder/mutations
mkdir -p "$last_seeds" "$work/source" "$work/found"
declare -A listed_seeds
names=()
switch='file static class Mutations
{
    private static readonly string? _selected = Environment.GetEnvironmentVariable("MUTATION");

    public static bool Is(string name) => name == _selected;
}'

mutate() { # name seed file, and pairs of code and its replacement
  local name=$1 file=$work/source/Node/$3 text replacement
  names+=("$name")
  listed_seeds[$name]=$2
  text=$(<"$file")
  # Each file gets its own class, because there is no project that all others refer to.
  [[ $text == *"$switch"* ]] || text+=$'\n'$switch
  shift 3
  while (($# > 0)); do
    [[ $text == *"$1"* ]] || { echo "$name: ${file#"$work/source/"} no longer contains: $1" >&2; exit 1; }
    replacement=${2//BUG/Mutations.Is(\"$name\")}
    text=${text/"$1"/"${replacement//@/"$1"}"}
    shift 2
  done
  printf '%s\n' "$text" >"$file"
}

# Only this copy contains the bugs. The variable MUTATION turns one of them on when the simulator starts.
build_with_all_bugs() {
  git ls-files -z --cached --others --exclude-standard | tar --null --ignore-failed-read -cf - -T - | tar -xf - -C "$work/source"
  . tests/Simulator/mutation-list.sh
  for name in "$@"; do
    [[ -v listed_seeds[$name] ]] || { echo "There is no mutation $name. The list is in tests/Simulator/mutation-list.sh." >&2; exit 2; }
  done
  dotnet build tests/Full --nologo -v quiet -clp:NoSummary
  dotnet build "$work/source/Node/Host" -p:BuildConsole=false -p:StrictBuild=false --nologo -v quiet -clp:NoSummary
  cp -r tests/Full/bin/Debug/net11.0 "$work/bin"
  cp "$work"/source/bin/node/DistDb.Node/Debug/net11.0/DistDb.*.dll "$work/bin"
}

# Prints the first line of the first failure, or nothing if all seeds pass. Fails if the simulator itself does not finish properly.
simulate() { # mutation first-seed count
  local output
  # The two failures of the watchdog depend on real time, so a busy machine could cause them without any bug.
  output=$(MUTATION=$1 DOTNET_TieredPGO=0 "$work/bin/DistDb.FullTests" simulate --from "$2" --seeds "$3" --until-failure 2>&1) ||
    grep -m 1 '^Seed [0-9]* has failed' <<<"$output" | grep -v -e 'An event does not end' -e 'waits without the runtime' ||
    { printf '%s: the simulator ended without a result:\n%s\n' "$1" "$(tail -n 20 <<<"$output")" >&2; return 1; }
}

# Each bug needs a search of its own. Many bugs change the order of events even where they do no harm, so a seed that fails with several
# of them usually passes with each one alone.
search() { # name
  local failure= seed
  for seed in $({ cat "$last_seeds/$1" 2>/dev/null || true; echo "${listed_seeds[$1]}"; } | uniq); do
    [[ $seed == - || -n $failure ]] || failure=$(simulate "$1" "$seed" 1) || return 0
  done
  [[ -n $failure ]] || failure=$(simulate "$1" "${FROM:-0}" "${SEEDS:-200}") || return 0
  [[ -n $failure ]] || { echo "$1: NOT FOUND in ${SEEDS:-200} seeds"; return; }
  read -r _ seed _ <<<"$failure"
  echo "$seed" >"$work/found/$1"
  echo "$1: ${failure:0:200}"
}

check_without_bug() { # seed
  local failure
  if ! failure=$(simulate none "$1" 1) || [[ -n $failure ]]; then
    echo "Seed $1 also fails without a bug, so it proves nothing: tests/run.sh simulate --seed $1"
    touch "$work/unsound-$1"
  fi
}

# A run is repeatable only if it has its process to itself, so the simulator uses only one core.
on_all_cores() { # function argument...
  local argument
  for argument in "${@:2}"; do
    (($(jobs -rp | wc -l) < $(nproc))) || wait -n || true
    (trap 'exit 130' INT; "$1" "$argument") &
  done
  wait
}

build_with_all_bugs "$@"
(($# > 0)) || set -- "${names[@]}"
on_all_cores search "$@"
mapfile -t seeds < <(cat "$work"/found/* 2>/dev/null | sort -nu)
on_all_cores check_without_bug "${seeds[@]}"

found_count=0
for name in "$@"; do
  if seed=$(cat "$work/found/$name" 2>/dev/null) && [[ ! -e $work/unsound-$seed ]]; then
    found_count=$((found_count + 1))
    echo "$seed" >"$last_seeds/$name"
    [[ $seed == "${listed_seeds[$name]}" ]] || echo "To save other machines the search, give $name the seed $seed in mutation-list.sh."
  else
    echo "The simulator has missed $name."
  fi
done
echo "The simulator has found $found_count of $# bugs."
((found_count == $#))
