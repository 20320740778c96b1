#!/usr/bin/env bash
# Builds the image, and tests packaging/kubernetes.yaml in a real Kubernetes. See ../sandbox.sh for the requirements.
# Usage: tests/run.sh kubernetes [--no-build]
#   --no-build  test the image of the last run
set -euo pipefail
script=$(realpath "$0")
cd "$(dirname "$script")/../../../.."
. tests/Ecosystem/containers/sandbox.sh
. tests/Ecosystem/containers/kubernetes/cluster.sh

request() { curl -sS --max-time 30 -H "Authorization: Bearer $token" "$@"; }
voters() { request "$service/cluster/members" | jq -r '[.members[] | if .suffrage == "voter" then .id else "(\(.id))" end] | join(" ")'; }
ready_pods() { kubectl get statefulset distdb -o 'jsonpath={.status.readyReplicas} of {.status.replicas}'; }
restarts() { kubectl get pods -o json | jq '[.items[].status.containerStatuses[].restartCount] | add'; }
in_pod() { kubectl exec "distdb-$1" -- "${@:2}"; }
quarantines() { in_pod "$1" sh -c "ls node-$1/quarantine/*/databases/main.db 2>/dev/null | wc -l"; }
id_of() { kubectl get pod "$1" -o 'jsonpath={.metadata.uid}'; }
is_replaced() { [[ $(id_of "$1") != "$2" ]] && kubectl wait --for condition=Ready "pod/$1"; }

count_rows() {
  request "$service/query" -d '{"command":"query","query":"SELECT count(*) FROM t","consistency":"strong"}' | jq '.rows[0][0]'
}

# Sends a statement through the service until it is stopped, and records each response as a whole line. It never repeats a request.
run_client() { # name requests-per-connection statement
  until [[ -e $work/stop ]]; do
    request --rate 20/s -w ' %{http_code}\n' "$service/query#[1-$2]" -d "{\"command\":\"exec\",\"query\":\"$3\"}" || echo "curl failed"
    sleep 0.05
  done 2>&1 | grep --line-buffered "" >"$work/$1.responses"
}

start_clients() {
  run_client insert-new 1 "INSERT INTO t VALUES (1)" &
  clients=("$!")
  run_client insert-reused 200 "INSERT INTO t VALUES (2)" &
  clients+=("$!")
  run_client schema 1 "CREATE TABLE IF NOT EXISTS other (a)" &
  clients+=("$!")
}

check_responses() {
  ! grep -v ' 200$' "$work"/*.responses || fail "clients saw these errors."
}

check_rows() {
  prints "$(cat "$work"/insert-*.responses | wc -l)" count_rows
}

stop_clients() {
  touch "$work/stop"
  wait "${clients[@]}"
  check_responses
  check_rows
}

wait_for_nodes() { # count
  wait_until prints "$1 of $1" ready_pods
  wait_until prints "$(seq -s ' ' 0 $(($1 - 1)))" voters
}

scale() { # count
  step "scaling to $1"
  kubectl scale statefulset distdb --replicas "$1" >/dev/null
  wait_for_nodes "$1"
  check_responses
}

restart_all() { # count
  step "a rolling restart of $1 pods"
  kubectl rollout restart statefulset distdb >/dev/null
  kubectl rollout status statefulset distdb --timeout 5m >/dev/null
  wait_for_nodes "$1"
  check_responses
}

delete_pod() { # id count
  step "deleting pod $1"
  kubectl delete pod "distdb-$1" >/dev/null
  wait_until kubectl wait --for condition=Ready "pod/distdb-$1"
  wait_for_nodes "$2"
  check_responses
}

evict() { # id
  echo "{\"apiVersion\":\"policy/v1\",\"kind\":\"Eviction\",\"metadata\":{\"name\":\"distdb-$1\"}}" |
    kubectl create --raw "/api/v1/namespaces/default/pods/distdb-$1/eviction" -f -
}

save_state() {
  kubectl get pods -o wide >"$work/pods.log" 2>&1 || true
  kubectl get events >"$work/events.log" 2>&1 || true
}

test_kubernetes() {
  step "starting Kubernetes"
  trap save_state EXIT
  start_kubernetes "$(sed -n 's/^ *image: //p' packaging/kubernetes.yaml)"

  step "installing as documented, with the strictest security standard"
  kubectl label namespace default pod-security.kubernetes.io/enforce=restricted >/dev/null
  eval "$(sed -n '/^kubectl create secret/,/^kubectl apply/p' docs/containers.md)" >/dev/null
  token=$(kubectl get secret distdb -o 'jsonpath={.data.DISTDB_TOKEN}' | base64 -d)
  service=http://$(kubectl get service distdb -o 'jsonpath={.spec.clusterIP}'):8080
  wait_for_nodes 3
  request --fail-with-body "$service/query" -d '{"command":"exec","query":"CREATE TABLE t (a)"}' >/dev/null
  start_clients

  restart_all 3
  for id in 0 1 2; do delete_pod "$id" 3; done

  step "the disruption budget allows one eviction"
  evicted=$(id_of distdb-1)
  wait_until evict 1
  [[ $(evict 2 2>&1) == *"disruption budget"* ]] || fail "the second eviction was not rejected."
  wait_until is_replaced distdb-1 "$evicted"
  wait_for_nodes 3

  scale 5
  restart_all 5
  prints 0 quarantines 4
  in_pod 0 distdb promote 4 >/dev/null
  scale 3
  scale 5
  prints 1 quarantines 3
  prints 1 quarantines 4

  # The four pods that leave at once are the majority.
  scale 7
  scale 3
  scale 5
  prints 0 restarts

  step "a pod that is removed by hand joins again"
  stop_clients
  in_pod 0 distdb members remove 3 >/dev/null
  wait_until prints 3 quarantines 3
  wait_for_nodes 5

  step "scaling to 0 only stops the cluster"
  kubectl scale statefulset distdb --replicas 0 >/dev/null
  wait_until prints "" kubectl get pods -o name
  scale 5
  prints 2 quarantines 4
  check_rows
  in_pod 0 distdb verify >/dev/null
  echo "All $(cat "$work"/*.responses | wc -l) requests succeeded."
}

run_suite test_kubernetes "$@"
