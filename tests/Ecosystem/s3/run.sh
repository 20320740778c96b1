#!/usr/bin/env bash
# Tests backups and the log archive with real object stores and a cluster of two nodes: s3rver, which has neither conditional writes nor
# checksums, and moto. Requires jq, npm with Node.js 20.19 or newer, and moto's server or micromamba, which then installs it.
set -euo pipefail
cd "$(dirname "$0")/../../.."
. tests/Support/free-port.sh
. tests/Support/need.sh

fail() {
  echo "tests/run.sh s3: $1" >&2
  exit 1
}

distdb() {
  local native
  if native=$(packaging/native.sh --find); then
    "$native" "$@"
  else
    dotnet artifacts/cluster/bin/DistDb/release/distdb.dll "$@"
  fi
}

execute() { # SQL
  curl -sS --fail-with-body "$DISTDB_URL/query" -d "{\"command\":\"exec\",\"query\":\"$1\"}"
}

require_store() { kill -0 "$STORE_PID" 2>/dev/null || fail "the object store has exited"; }

wait_for() { # description command...
  local deadline=$((SECONDS + 120))
  until "${@:2}"; do
    require_store
    ((SECONDS < deadline)) || fail "timeout: $1"
    sleep 0.2
  done
}

# Either node may make it.
has_backup() { curl -sS --fail-with-body "$DISTDB_URL/cluster" | grep -q '"newest_backup_at":"'; }

# On both nodes, because s3rver lists objects before they are complete.
is_archived() { # index
  local least
  least=$(curl -sS --fail-with-body "$DISTDB_URL/cluster" | jq '[.nodes[].status.archived_index // 0] | min')
  ((least >= $1))
}

# Runs while the cluster does: makes a mistake, and restores the state before it.
test_cluster() {
  local index
  wait_for "there is no backup" has_backup
  execute "CREATE TABLE t (a)" >/dev/null
  index=$(execute "INSERT INTO t VALUES (7)" | sed -E 's/.*"index":([0-9]+).*/\1/')
  execute "DELETE FROM t" >/dev/null
  wait_for "the log is not archived" is_archived "$((index + 1))"
  distdb restore main --replace --from s3://distdb/backups --archive s3://distdb/log --at "$index" --url "$DISTDB_URL"
  curl -sS "$DISTDB_URL/query" -d '{"command":"query","query":"SELECT a FROM t"}' | grep -q '"rows":\[\[7\]\]' || fail "the row is missing"
}

# Creates a bucket or an object.
put() { curl -sS --fail -X PUT -H Content-Type:text/plain -d "${2:-}" -o "$folder/answer" "$AWS_ENDPOINT_URL_S3/$1"; } # path [content]

test_store() { # name command...
  local name=$1 logs
  echo "Testing $name ..."
  "${@:2}" >"$folder/$name.log" 2>&1 &
  export STORE_PID=$!
  wait_for "$name does not respond" curl -s -o "$folder/answer" "$AWS_ENDPOINT_URL_S3"
  put distdb
  if [[ $name == s3rver ]]; then
    # s3rver 3.7.1 can exit with an unhandled exception. These objects prevent that; do not remove them.
    put distdb/backups/keep
    put distdb/log/keep
    # Otherwise both nodes claim the folder at once, and s3rver can return an object that is half written.
    put distdb/backups/.distdb-backup.owner node-0
  fi
  ./run-cluster.sh 1 --base-port "$(free_port)" --data "$folder/$name-cluster" -- tests/Ecosystem/s3/run.sh --cluster
  require_store
  logs=$(cat "$folder/$name-cluster"/logs/*)
  if [[ $name == s3rver ]]; then
    [[ $logs == *"does not support conditional writes"* ]] || fail "nodes share a store without conditional writes"
  elif [[ $logs == *"failed:"* || $logs == *"cannot be uploaded"* ]]; then
    fail "a backup or upload failed"
  fi
  kill "$STORE_PID"
  wait "$STORE_PID" || true
  STORE_PID=
  rm -r "$folder/$name.log" "$folder/$name-cluster"
}

# After a failure, prints the logs of the store and the nodes before it deletes them.
clean_up() {
  local status=$?
  [[ -z $STORE_PID ]] || kill "$STORE_PID" 2>/dev/null || true
  ((status == 0)) || find "$folder" -name '*.log' -exec tail -v -n 100 {} + >&2
  rm -rf "$folder"
}

if [[ ${1:-} == --cluster ]]; then
  test_cluster
  exit
fi

need_npm_packages tests/Ecosystem/s3
folder=$(mktemp -d)
STORE_PID=
trap clean_up EXIT
port=$(free_port)
export AWS_ENDPOINT_URL_S3=http://127.0.0.1:$port AWS_ACCESS_KEY_ID=S3RVER AWS_SECRET_ACCESS_KEY=S3RVER
export DISTDB_BACKUP_TO=s3://distdb/backups DISTDB_ARCHIVE=s3://distdb/log DISTDB_ARCHIVE_EVERY=1s

test_store s3rver tests/Ecosystem/s3/node_modules/.bin/s3rver -d "$folder/s3rver" -a 127.0.0.1 -p "$port"
has moto_server || need_conda_packages distdb-moto moto
test_store moto moto_server -H 127.0.0.1 -p "$port"
