#!/usr/bin/env bash
# Compares DistDb with etcd, PostgreSQL and Galera, each with three nodes and full durability, in turns on this machine, and prints the
# ratios. On Debian, as root, it installs missing packages. All servers listen only on loopback, and are stopped at the end.
# To measure the native executable: NATIVE_DISTDB=$(packaging/native.sh) bench/compare.sh
# Options: see --help. Example: bench/compare.sh --peers etcd --clients 1,64 --seconds 10 --rounds 5
# Application workloads on DistDb and PostgreSQL: bench/compare.sh --round-trip 2ms --clients 16,64
# What a .NET application gets from DistDb and PostgreSQL: bench/compare.sh --provider [key,ef-row,...]
set -euo pipefail

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
declare -A programs=([etcd]=etcd-server [initdb]=postgresql [mariadbd]=mariadb-server [sysbench]=sysbench [rsync]=rsync)
packages=()
if [[ "$*" =~ --(workloads|round-trip|transaction-mode|provider) ]]; then
  programs=([initdb]=postgresql)
elif [[ ! -e /usr/lib/galera/libgalera_smm.so ]]; then
  packages+=(galera-4)
fi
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

. "$root/bench/build.sh"
PATH=$PATH:/usr/sbin "${bench[@]}" compare "$@"
