#!/usr/bin/env bash
# Compares DistDb with dqlite, etcd, PostgreSQL and Galera, each with three nodes and full durability, in turns on this machine, and prints
# the ratios. On Debian, as root, it installs missing packages. All servers listen only on loopback, and are stopped at the end.
# To measure the native executable: NATIVE_DISTDB=$(packaging/native.sh) bench/compare.sh
# Options: see --help. Example: bench/compare.sh --peers etcd --clients 1,64 --seconds 10 --rounds 5
# Application workloads on DistDb and PostgreSQL: bench/compare.sh --round-trip 2ms --clients 16,64
# The same for an unchanged application for SQLite: bench/compare.sh --round-trip 2ms --bridge follower --workloads page,mix --clients 1,16
# What a .NET application gets from DistDb and PostgreSQL: bench/compare.sh --provider [key,ef-row,...]
# The JSON API compared with that of an earlier commit, which is built once into artifacts/baseline/: bench/compare.sh --baseline [COMMIT]
# The cost of writes with 600 tenants, compared with PostgreSQL or an earlier commit: bench/compare.sh --costs [CASES] [--baseline COMMIT]
# POSTGRES_BIN names the folder of another PostgreSQL than Debian's.
set -euo pipefail

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd -P)

# The JSON API lost speed in steps that were too small to notice, so the default does not move with the project.
default_baseline=d0988f93

# Builds a commit like the current sources, native or for the JIT compiler, unless it is cached. Sets $executable.
build_baseline() {
  local commit folder
  if ! commit=$(git -C "$root" rev-parse --verify --quiet "$1^{commit}"); then
    echo "compare.sh: --baseline must be a commit of this repository, not '$1'." >&2
    exit 2
  fi
  folder=$root/artifacts/baseline/$commit${NATIVE_DISTDB:+-native}
  executable=$folder/distdb
  [[ ! -x $executable ]] || return 0
  echo "building $1" >&2
  (
    # Outside of the project, whose settings would also apply to sources in a subfolder.
    sources=$(mktemp -d)
    trap 'rm -rf "$sources"' EXIT
    git -C "$root" archive "$commit" | tar -x -C "$sources"
    cd "$sources"
    # None of these affects the speed, and an advisory that is newer than the commit would fail its build.
    export BuildConsole=false RunAnalyzers=false NuGetAudit=false
    if [[ -n ${NATIVE_DISTDB:-} ]]; then
      program=$(packaging/native.sh)
    else
      dotnet build DistDb.csproj -c Release -v quiet --nologo -clp:NoSummary >&2
      program=$(echo bin/Release/*/distdb)
    fi
    # The folder gets its name last, so that an interrupted build is never used.
    rm -rf "$folder.partial"
    mkdir -p "$(dirname "$folder")"
    mv "$(dirname "$program")" "$folder.partial"
    mv -T "$folder.partial" "$folder"
  )
}

arguments=()
baseline=
while [[ $# -gt 0 ]]; do
  if [[ $1 == --baseline=* ]]; then
    baseline=${1#*=}
  elif [[ $1 != --baseline ]]; then
    arguments+=("$1")
  elif [[ ${2:--} == -* ]]; then
    baseline=$default_baseline
  else
    baseline=$2
    shift
  fi
  shift
done
set -- "${arguments[@]}"
if [[ -n $baseline && ! "$*" =~ --(help|baseline-executable) ]]; then
  build_baseline "$baseline"
  set -- "$@" --baseline-executable "$executable"
fi

applications='workloads|round-trip|transaction-mode|bridge'
peers=dqlite,etcd,postgresql,galera
if [[ "$*" == *--baseline-executable* ]]; then
  peers=
elif [[ "$*" =~ --($applications|provider|costs) ]]; then
  peers=postgresql
elif [[ "$*" =~ --peers[\ =]([a-z,]+) ]]; then
  peers=${BASH_REMATCH[1]}
fi

declare -A programs=()
packages=()
[[ $peers != *dqlite* ]] || programs+=([cc]=build-essential)
[[ ! "$*" =~ --($applications) ]] || programs+=([cc]=build-essential)
[[ $peers != *etcd* ]] || programs+=([etcd]=etcd-server)
[[ $peers != *postgresql* ]] || programs+=([initdb]=postgresql)
[[ $peers != *galera* ]] || programs+=([mariadbd]=mariadb-server [sysbench]=sysbench [rsync]=rsync)
[[ $peers != *galera* || -e /usr/lib/galera/libgalera_smm.so ]] || packages+=(galera-4)
for program in "${!programs[@]}"; do
  compgen -G "/usr/lib/postgresql/*/bin/$program" >/dev/null || PATH=$PATH:/usr/sbin command -v "$program" >/dev/null ||
    packages+=("${programs[$program]}")
done
if [[ ${#packages[@]} -gt 0 && "$*" != *--help* ]]; then
  if [[ $(id -u) != 0 ]]; then
    echo "compare.sh requires these packages: ${packages[*]}. Run it as root to install them, or omit them with --peers." >&2
    exit 1
  fi
  # Do not start the services of these packages.
  policy=/usr/sbin/policy-rc.d
  if [[ ! -e $policy ]]; then
    printf '#!/bin/sh\nexit 101\n' >"$policy"
    chmod +x "$policy"
    trap 'rm -f "$policy"' EXIT
  fi
  apt-get update -qq
  DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends "${packages[@]}" >/dev/null
fi

if [[ $peers == *dqlite* && "$*" != *--help* ]]; then
  DQLITE_NODE=$("$root/bench/dqlite.sh")
  export DQLITE_NODE
fi

if [[ "$*" =~ --($applications) && "$*" != *--help* ]]; then
  export DELAY_PROXY=$root/artifacts/delay
  mkdir -p "$root/artifacts"
  cc -O2 -Wall -o "$DELAY_PROXY" "$root/bench/Applications/delay.c"
fi

. "$root/bench/build.sh"
PATH=$PATH:/usr/sbin "${bench[@]}" compare "$@"
