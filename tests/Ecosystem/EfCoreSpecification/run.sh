#!/usr/bin/env bash
# Runs EF Core's official tests with its SQLite provider on files, and then on a cluster of three nodes: with DistDb's provider, and with
# UseSqlite and DistDb.Sqlite. Fails if a test passes only on files, unless differences.txt or file-differences.txt lists it.
# Usage: tests/run.sh efcore [--quick | FILTER]
#   --quick  only the classes for saving, transactions, migrations, types and functions, and a few of the queries
#   FILTER   only these tests, such as FullyQualifiedName~Northwind
set -euo pipefail
. "$(dirname "$0")/../../Support/free-port.sh"
cd "$(dirname "$0")/../../.."

filter=${1:-FullyQualifiedName~DistDb}
if [[ $filter == --quick ]]; then
  classes=(Updates Transactions StoreGenerated StoreValueGeneration OptimisticConcurrency Migrations MigrationsInfrastructure BuiltInTypes
    TransactionInterception NorthwindBulkUpdates NorthwindFromSql NorthwindFunctions NorthwindSplitInclude Arithmetic)
  filter=$(printf 'FullyQualifiedName~.%s.\n' "${classes[@]}" | paste -sd '|')
fi

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
dotnet build tests/Ecosystem/EfCoreSpecification --nologo -v quiet -clp:ErrorsOnly

# Failed tests are expected: neither provider supports all queries.
run() { # name command...
  local name=$1
  shift
  "$@" dotnet test tests/Ecosystem/EfCoreSpecification --no-build --nologo --filter "$filter" --results-directory "$work" \
    --logger "trx;LogFileName=$name.trx" >"$work/$name.log" 2>&1 || true
  if [[ ! -s $work/$name.trx ]] || grep -q '^Test Run Aborted' "$work/$name.log"; then
    tail -n 50 "$work/$name.log" >&2
    exit 1
  fi
  grep -o '<UnitTestResult [^>]*>' "$work/$name.trx" |
    sed -nE 's/.* testName="([^"]*)".* outcome="([^"]*)".*/\2 \1/p' | sort >"$work/$name"
  grep -q '^Passed' "$work/$name" || { echo "$name: no test passed." >&2; tail -n 50 "$work/$name.log" >&2; exit 1; }
  echo "$name: $(grep -c '^Passed' "$work/$name") passed, $(grep -c '^Failed' "$work/$name" || true) failed"
}

passed() { sed -n 's/^Passed //p' "$work/$1"; }

# Runs the tests on a new cluster, and prints those that fail there without being listed.
compare() { # name variable differences
  local port servers
  port=$(free_port)
  servers="http://127.0.0.1:$port,http://127.0.0.1:$((port + 1)),http://127.0.0.1:$((port + 2))"
  run "$1" ./run-cluster.sh 2 --base-port "$port" --data "$work/$1-cluster" -- env "$2=$servers"
  grep -v -e '^#' -e '^$' "tests/Ecosystem/EfCoreSpecification/$3" >"$work/differences" || true
  comm -23 <(passed SQLite) <(passed "$1") | grep -vxFf "$work/differences" | sed "s/^/$1: /" >>"$work/failed" || true
}

unset DISTDB_SERVERS DISTDB_FILE_SERVERS
run SQLite env
compare DistDb.Sqlite DISTDB_FILE_SERVERS file-differences.txt
compare DistDb.EntityFrameworkCore DISTDB_SERVERS differences.txt
if [[ -s $work/failed ]]; then
  echo "These tests pass only on files:" >&2
  cat "$work/failed" >&2
  trap - EXIT
  echo "The errors are in the logs in $work." >&2
  exit 1
fi
