#!/usr/bin/env bash
# Builds the image, and tests it alone and with packaging/compose.yaml. See ../sandbox.sh for the requirements.
# Usage: tests/run.sh docker [--no-build]
#   --no-build  test the image of the last run
set -euo pipefail
script=$(realpath "$0")
cd "$(dirname "$script")/../../../.."
. tests/Ecosystem/containers/sandbox.sh

distdb() { "$cache/distdb" "$@"; }
value() { distdb shell --csv --consistency strong -c "$@" | tail -n 1 | tr -d '\r'; }
status_of() { curl -s -o /dev/null -w '%{http_code}' "$@"; }
has_health() { prints "$2" docker inspect -f '{{.State.Health.Status}}' "$1"; }
printed_tokens() { docker logs distdb 2>&1 | grep -oE 'distdb_[A-Za-z0-9_-]{43}'; }
compose() { docker-compose --progress quiet -f packaging/compose.yaml "$@"; }

# Runs the first command in the documentation that begins with this text.
run_documented() { # text
  local command
  command=$(grep -m 1 "^$1" docs/containers.md)
  eval "${command/#docker compose/docker-compose --progress quiet}" >/dev/null
}

test_single_node() {
  step "a single node prints its token, and requires it"
  run_documented "docker run"
  wait_until has_health distdb healthy
  prints 401 status_of localhost:8080/status
  DISTDB_TOKEN=$(printed_tokens)
  export DISTDB_TOKEN
  distdb shell -c "CREATE TABLE t AS SELECT 7 AS a" >/dev/null
  curl -fsS -H 'Accept: text/html' --compressed localhost:8080 | grep '<script' >/dev/null || fail "the image has no web console."
  prints 999 docker exec distdb id -u

  step "a new container has the data and the token of the volume"
  docker stop distdb >/dev/null
  prints 0 docker inspect -f '{{.State.ExitCode}}' distdb
  docker rm distdb >/dev/null
  run_documented "docker run"
  wait_until has_health distdb healthy
  prints 7 value "SELECT a FROM t"
  ! printed_tokens || fail "a second token was printed."
  DISTDB_TOKEN=$(docker exec distdb distdb token init --cluster-secret-file cluster.secret)
  distdb backup main --to "$work/main.db" >/dev/null
  docker rm -f distdb >/dev/null

  step "a token from the environment, and another port"
  DISTDB_TOKEN=$(openssl rand -hex 32)
  docker run -d --name distdb -p 9000:8080 -e DISTDB_ALLOW_HTTP=true -e DISTDB_TOKEN distdb >/dev/null
  wait_until has_health distdb healthy
  ! printed_tokens || fail "a token was printed."
  distdb import copy "$work/main.db" --url http://localhost:9000 >/dev/null
  prints 7 value "SELECT a FROM t" --database copy --url http://localhost:9000
  docker exec distdb distdb status >/dev/null
  docker rm -f distdb >/dev/null
  docker run -d --name distdb -p 9000:8080 -e DISTDB_ALLOW_HTTP=true -e DISTDB_TOKEN -e DISTDB_ADVERTISE=localhost:9000 distdb >/dev/null
  wait_until has_health distdb healthy
  distdb send-dummy --count 10 --url http://localhost:9000 >/dev/null
  docker rm -f distdb >/dev/null
}

test_compose() {
  step "compose: tools on the host use all nodes"
  run_documented "export DISTDB_CLUSTER_SECRET"
  run_documented "docker compose"
  for port in 8080 8081 8082; do
    distdb shell -c "CREATE TABLE t$port AS SELECT $port AS a" --url "http://localhost:$port" >/dev/null
  done
  distdb import copy "$work/main.db" --url http://localhost:8082 >/dev/null
  distdb send-dummy --count 10 >/dev/null
  distdb show-all >/dev/null

  step "compose: another container uses the cluster"
  docker run --rm --network distdb_default -e DISTDB_TOKEN distdb shell --url http://distdb:8081 -c "CREATE TABLE other (a)" >/dev/null

  step "compose: without the master, and without a majority"
  compose stop node0
  distdb shell -c "DROP TABLE t8080" >/dev/null
  compose stop node1
  wait_until has_health distdb-node2-1 unhealthy

  step "compose: the data survives a restart and new containers"
  compose restart
  wait_until distdb status
  compose down
  run_documented "docker compose"
  prints 8082 value "SELECT a FROM t8082"
  distdb verify >/dev/null
}

test_docker() {
  ip link set lo up
  start_docker
  docker load -q -i "$cache/images.tar" >/dev/null
  test_single_node
  test_compose
}

run_suite test_docker "$@"
