#!/usr/bin/env bash
# Measures the throughput and latency of a new cluster of three nodes, or with --url, of a running one. Options: see --help.
# Example: bench/load.sh --seconds 10 --clients 1,64 --operations write,read
set -euo pipefail

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd -P)
. "$root/tests/Support/free-port.sh"
. "$root/bench/build.sh"

for argument in "$@"; do
  case $argument in
    --url | --url=* | -h | --help) exec "${bench[@]}" "$@" ;;
  esac
done

port=$(free_port)
data=$(mktemp -d "${TMPDIR:-/tmp}/distdb-load.XXXXXX")
cluster_pid=
clean_up() {
  if [[ -n $cluster_pid ]]; then
    kill -TERM "$cluster_pid" 2>/dev/null || true
    wait "$cluster_pid" 2>/dev/null || true
  fi
  rm -rf -- "$data"
}
trap clean_up EXIT
trap 'exit 130' INT TERM HUP

echo "Data directory: $data ($(stat -f -c %T "$data"))" >&2
"$root/run-cluster.sh" 2 --base-port "$port" --data "$data" -- "${bench[@]}" --data "$data" "$@" &
cluster_pid=$!
status=0
wait "$cluster_pid" || status=$?
cluster_pid=
exit "$status"
