#!/usr/bin/env bash
# Tests backups and the log archive with real object stores and a cluster of two nodes: MinIO with the policy of docs/backup.md, s3rver,
# which has neither conditional writes nor checksums, and moto. It uses the native executable, in which the AWS SDK can lack classes, and
# also runs the tests of roles with it. Requires jq, gcc, npm with Node.js 26 or newer, and micromamba, which installs MinIO and moto.
set -euo pipefail
cd "$(dirname "$0")/../../.."
. tests/Support/free-port.sh
. tests/Support/need.sh

fail() {
  echo "tests/run.sh s3: $1" >&2
  exit 1
}

distdb() { "$NATIVE_DISTDB" "$@"; }

post() { curl -sS --fail-with-body "$DISTDB_URL/query" --data-binary @-; }

# Prints the index of the write.
execute() { jq -n --arg query "$1" '{command: "exec", $query}' | post | jq .index; } # SQL

query() { # SQL [database]
  jq -n --arg query "$1" --arg database "${2:-main}" '{command: "query", $database, $query}' | post | jq -c .rows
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

has_backup_of() { # index
  curl -sS --fail-with-body "$DISTDB_URL/backups" | jq -e --argjson index "$1" 'any(.backups[]; .index >= $index)' >/dev/null
}

# Runs while the cluster does: makes a mistake, and restores the state before it, from the archive and from a backup. The row is so large
# that both are uploaded in several parts.
test_cluster() {
  local first index expected summary='SELECT length(a), substr(a, -40) FROM t'
  wait_for "there is no backup" has_backup
  first=$(curl -sS --fail-with-body "$DISTDB_URL/backups" | jq -r '.backups[0].name')
  execute "CREATE TABLE t (a)" >/dev/null
  index=$(head -c 7000000 /dev/urandom | base64 -w 0 | jq -Rc '{command: "exec", query: "INSERT INTO t VALUES (?)", params: [.]}' | post |
    jq .index)
  expected=$(query "$summary")
  [[ $expected == '[[9333336,'* ]] || fail "the row was not inserted: $expected"
  wait_for "the large database is not backed up" has_backup_of "$index"
  execute "DELETE FROM t" >/dev/null
  wait_for "the log is not archived" is_archived "$((index + 1))"
  distdb restore main --replace --from "$DISTDB_BACKUP_TO" --archive "$DISTDB_ARCHIVE" --at "$index" --url "$DISTDB_URL"
  [[ $(query "$summary") == "$expected" ]] || fail "the row is missing after the restore of a backup"
  distdb restore replayed --source main --from "$DISTDB_BACKUP_TO/$first" --archive "$DISTDB_ARCHIVE" --at "$index" --url "$DISTDB_URL"
  [[ $(query "$summary" replayed) == "$expected" ]] || fail "the row is missing after the replay of the archive"
}

# Creates a bucket or an object.
put() { curl -sS --fail -X PUT -H Content-Type:text/plain -d "${2:-}" -o "$folder/answer" "$AWS_ENDPOINT_URL_S3/$1"; } # path [content]

# The administrator's client. Another program is called mc too, but need_conda_packages puts this one first.
minio_admin() { MC_HOST_store=${AWS_ENDPOINT_URL_S3/:\/\//://$MINIO_ROOT_USER:$MINIO_ROOT_PASSWORD@} mc -C "$folder/mc" -q "$@"; }

# Gives the nodes' user only the documented permissions.
prepare_minio() {
  wait_for "MinIO is not ready" curl -s --fail -o "$folder/answer" "$AWS_ENDPOINT_URL_S3/minio/health/cluster"
  sed -n '/^#### Permissions/,/^```$/p' docs/backup.md | sed -n '/^{/,/^}/p' >"$folder/policy.json"
  minio_admin mb store/bucket
  minio_admin admin user add store "$AWS_ACCESS_KEY_ID" "$AWS_SECRET_ACCESS_KEY"
  minio_admin admin policy create store documented "$folder/policy.json"
  minio_admin admin policy attach store documented --user "$AWS_ACCESS_KEY_ID"
}

# The ETag of an object ends with the number of its parts.
require_parts() { # directory
  minio_admin ls --json "store/bucket/$1/" | jq -es 'any(.[]; .etag // "" | endswith("-2"))' >/dev/null ||
    fail "no object in $1 has several parts"
}

test_store() { # name command...
  local name=$1 logs
  echo "Testing $name ..."
  "${@:2}" >"$folder/$name.log" 2>&1 &
  export STORE_PID=$!
  wait_for "$name does not respond" curl -s -o "$folder/answer" "$AWS_ENDPOINT_URL_S3"
  if [[ $name == minio ]]; then
    prepare_minio >/dev/null
  else
    put bucket
  fi
  if [[ $name == s3rver ]]; then
    # s3rver 3.7.1 can exit with an unhandled exception. These objects prevent that; do not remove them.
    put bucket/prefix/keep
    put bucket/prefix/objects/keep
    put bucket/prefix/log/keep
    # Otherwise both nodes claim the folder at once, and s3rver can return an object that is half written.
    put bucket/prefix/.distdb-backup.owner node-0
  fi
  ./run-cluster.sh 1 --base-port "$(free_port)" --data "$folder/$name-cluster" -- tests/Ecosystem/s3/run.sh --cluster
  require_store
  logs=$(cat "$folder/$name-cluster"/logs/*)
  if [[ $name == s3rver ]]; then
    [[ $logs == *"does not support conditional writes"* ]] || fail "nodes share a store without conditional writes"
  elif [[ $logs == *"failed:"* || $logs == *"cannot be uploaded"* ]]; then
    fail "a backup or upload failed"
  fi
  distdb backup --check --replay --from "$DISTDB_BACKUP_TO" --archive "$DISTDB_ARCHIVE"
  if [[ $name == minio ]]; then
    require_parts prefix/objects
    require_parts prefix/log
    [[ $(distdb backup --check --from s3://bucket/other 2>&1) == *"access denied"* ]] || fail "the policy permits another prefix"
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

need jq=jq gcc=build-essential
need_npm_packages tests/Ecosystem/s3
need_conda_packages distdb-minio minio-server minio-client
NATIVE_DISTDB=$(packaging/native.sh --find || packaging/native.sh)
export NATIVE_DISTDB
folder=$(mktemp -d)
STORE_PID=
trap clean_up EXIT
port=$(free_port)
export AWS_ENDPOINT_URL_S3=http://127.0.0.1:$port AWS_EC2_METADATA_DISABLED=true
export DISTDB_BACKUP_TO=s3://bucket/prefix DISTDB_BACKUP_EVERY=3s DISTDB_ARCHIVE=s3://bucket/prefix/log DISTDB_ARCHIVE_EVERY=1s

export AWS_ACCESS_KEY_ID=distdb AWS_SECRET_ACCESS_KEY=only-for-this-test
export MINIO_ROOT_USER=administrator MINIO_ROOT_PASSWORD=only-for-this-test MINIO_UPDATE=off MINIO_BROWSER=off
test_store minio minio server --quiet --address "127.0.0.1:$port" --certs-dir "$folder/certificates" "$folder/minio"

export AWS_ACCESS_KEY_ID=S3RVER AWS_SECRET_ACCESS_KEY=S3RVER
test_store s3rver tests/Ecosystem/s3/node_modules/.bin/s3rver -d "$folder/s3rver" -a 127.0.0.1 -p "$port"
has moto_server || need_conda_packages distdb-moto moto
test_store moto moto_server -H 127.0.0.1 -p "$port"

echo "Testing roles ..."
tests/run.sh full --filter Backups.RoleTests
