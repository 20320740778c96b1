#!/usr/bin/env bash
# Builds the image, and tests the Helm chart in a real Kubernetes. See ../sandbox.sh for the requirements.
# Usage: tests/run.sh kubernetes [--no-build]
#   --no-build  test the image of the last run
set -euo pipefail
script=$(realpath "$0")
cd "$(dirname "$script")/../../../.."
. tests/Ecosystem/containers/sandbox.sh
. tests/Ecosystem/containers/kubernetes/cluster.sh
. tests/Ecosystem/containers/kubernetes/tenants.sh
chart=packaging/helm/distdb

request() { curl -sS --max-time 30 -H "Authorization: Bearer $token" "$@"; }
voters() { request "$service/cluster/members" | jq -r '[.members[] | if .suffrage == "voter" then .id else "(\(.id))" end] | join(" ")'; }
ready_pods() { kubectl get statefulset "${1:-distdb}" -o 'jsonpath={.status.readyReplicas} of {.status.replicas}'; }
set_nodes() { helm upgrade distdb "$chart" --reuse-values --set "nodes=$1" >/dev/null; }
token_of() { kubectl get secret "$1" -o 'jsonpath={.data.DISTDB_TOKEN}' | base64 -d; }
address_of() { kubectl get service "$1" -o 'jsonpath={.spec.clusterIP}'; }
restarts() { kubectl get pods -o json | jq '[.items[].status.containerStatuses[].restartCount] | add'; }
in_pod() { kubectl exec "distdb-$1" -- "${@:2}"; }
quarantines() { in_pod "$1" sh -c "ls node-$1/quarantine/*/databases/main.db 2>/dev/null | wc -l"; }
id_of() { kubectl get pod "$1" -o 'jsonpath={.metadata.uid}'; }
is_replaced() { [[ $(id_of "$1") != "$2" ]] && kubectl wait --for condition=Ready "pod/$1"; }

# Deletes pods at the same time, and waits for their successors. The wait of "kubectl delete" has no time limit, and has hung here.
replace_pods() { # name...
  local -A ids
  local pod
  for pod in "$@"; do ids[$pod]=$(id_of "$pod"); done
  kubectl delete pod "$@" --wait=false >/dev/null
  for pod in "$@"; do wait_until is_replaced "$pod" "${ids[$pod]}"; done
}

count_rows() {
  request "$service/query" -d '{"command":"query","query":"SELECT count(*) FROM t","consistency":"strong"}' | jq '.rows[0][0]'
}

# Sends a statement through the service until it is stopped, and records each response as a whole line. It never repeats a request.
# A JSON body ends with a newline, so sed joins it with the status that follows.
run_client() { # name requests-per-connection statement
  until [[ -e $work/stop ]]; do
    request --rate 20/s -w ' %{http_code}\n' "$service/query#[1-$2]" -d "{\"command\":\"exec\",\"query\":\"$3\"}" || echo "curl failed"
    sleep 0.05
  done 2>&1 | sed --unbuffered '/}$/ { N; s/\n// }' >"$work/$1.responses"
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
  set_nodes "$1"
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
  replace_pods "distdb-$1"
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

# Runs the example of docs/containers.md that begins with this line, in a folder for its files.
run_example() { # pattern
  mkdir -p "$work/example"
  ln -sfn "$PWD/packaging" "$work/example/packaging"
  sed -n "/^$1/,/^\`\`\`/p" docs/containers.md | sed '/^```/,$d' >"$work/example.sh"
  (cd "$work/example" && IMAGE=distdb bash -e ../example.sh) >>"$work/examples.log" 2>&1 || fail "$(tail "$work/examples.log")"
}

check_values() {
  local values
  helm lint --strict --quiet "$chart" --set tls.allowHttp=true
  for values in tls.allowHttp=false nodes=2 node=3 backup.archive=true backup.s3.url=bucket backup.claimName=a,backup.s3.url=s3://b; do
    ! helm template distdb "$chart" --set tls.allowHttp=true --set "$values" >/dev/null 2>&1 || fail "the chart accepts $values."
  done

  # No object store runs here, so Kubernetes only validates these objects.
  helm template other "$chart" --set readReplicas=1,backup.s3.url=s3://bucket,backup.s3.secretName=s3,backup.s3.region=eu-central-1 \
    --set 'image.pullSecrets={registry},nodeSelector.disk=ssd,tolerations[0].operator=Exists,podAnnotations.a=b' \
    --set tls.allowHttp=true,serviceAccountAnnotations.a=b,storage.className=fast --set-string env.DISTDB_MAX_BODY=1000000 |
    kubectl apply --dry-run=server --warnings-as-errors -f - >/dev/null
}

# Sends a request to a service of the release eu, and verifies its certificate.
request_eu() { # service path options...
  token=$(token_of eu) request --fail-with-body --cacert "$work/example/ca.crt" --resolve "$1:8080:$(address_of "$1")" \
    "https://$1:8080$2" "${@:3}"
}

members_eu() { request_eu eu /cluster/members | jq -r '[.members[] | "\(.id):\(.suffrage)"] | join(" ")'; }
tables_eu() { request_eu eu-read /query -d '{"command":"query","query":"SELECT name FROM sqlite_master"}' | jq -c .rows; }
in_eu() { kubectl exec eu-0 -- "$@"; }

wait_for_eu() {
  wait_until prints "3 of 3" ready_pods eu
  wait_until prints "1 of 1" ready_pods eu-read
  wait_until prints "0:voter 1:voter 2:voter 50:read_replica" members_eu
}

test_second_release() {
  local backups=/var/backups/distdb/default/eu
  step "a second release with TLS, a read replica and encrypted backups"
  kubectl apply -f - >/dev/null <<YAML
apiVersion: v1
kind: PersistentVolumeClaim
metadata: { name: backups }
spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 1Gi } } }
YAML
  run_example "openssl req"
  wait_for_eu
  request_eu eu /query -d '{"command":"exec","query":"CREATE TABLE only_eu (a)"}' >/dev/null
  wait_until prints '[["only_eu"]]' tables_eu
  prints "0 1 2" voters
  [[ $(in_eu env) != *"$(token_of eu)"* ]] || fail "the token is in the environment."

  # With the key, a tool restores only encrypted files.
  wait_until in_eu distdb restore copy --source main --from "$backups/backups" --replace
  wait_until in_eu sh -c "ls $backups/log/distdb-log-*"

  step "deleting a voter and the read replica of that release"
  replace_pods eu-1 eu-read-50
  wait_for_eu
  in_eu distdb verify >/dev/null
  prints 0 restarts
  helm uninstall eu >/dev/null
  wait_until prints "" kubectl get pods -l app.kubernetes.io/instance=eu -o name
  check_responses
}

test_kubernetes() {
  step "starting Kubernetes"
  trap save_state EXIT
  start_kubernetes "distdb:$(sed -n 's/^appVersion: //p' "$chart/Chart.yaml")"

  step "checking the chart, with the strictest security standard"
  kubectl label namespace default pod-security.kubernetes.io/enforce=restricted >/dev/null
  check_values
  test_tenants

  step "installing as documented"
  run_example "kubectl create secret generic distdb"
  token=$(token_of distdb)
  service=http://$(address_of distdb):8080
  wait_for_nodes 3
  request --fail-with-body "$service/query" -d '{"command":"exec","query":"CREATE TABLE t (a)"}' >/dev/null
  start_clients

  test_second_release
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
  set_nodes 0
  wait_until prints "" kubectl get pods -o name
  scale 5
  prints 2 quarantines 4
  check_rows
  in_pod 0 distdb verify >/dev/null
  echo "All $(cat "$work"/*.responses | wc -l) requests succeeded."
}

[[ ${1:-} == --inside ]] || dotnet build samples/tenants --nologo -v quiet
run_suite test_kubernetes "$@"
