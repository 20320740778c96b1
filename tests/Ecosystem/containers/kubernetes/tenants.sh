# Sourced by run.sh: samples/tenants runs on two releases, while its shops are migrated and moved, and pods are killed.
shop_count=6
shops=http://127.0.0.1:5000/shops

# Runs the tool for a release. Both have the same admin token.
tool() { # release command arguments...
  DISTDB_TOKEN=$(token_of tenants) "$cache/distdb" "$2" --url "http://$(address_of "$1"):8080" "${@:3}"
}

# Like a crash: unlike "kubectl delete", this gives the node no time to hand over.
kill_pod() { # name
  local file
  file=$(grep -lsz "^HOSTNAME=$1\$" /proc/[0-9]*/environ | head -n 1) || true
  [[ $file ]] || fail "the pod $1 has no process."
  kill -9 "${file//[^0-9]/}"
}

# Orders unique articles until it is stopped, and records each with the status of its response. It never repeats a request.
order_articles() { # shop
  local number=0
  until [[ -e $work/stop-orders ]]; do
    curl -s -o /dev/null -X POST -w "a$((++number)) %{http_code}\n" "$shops/$1/orders?article=a$number" || true
    sleep 0.1
  done >"$work/shop-$1.orders"
}

count_orders() { grep -c ' 200$' "$work/shop-$1.orders"; }
has_more_orders() { (($(count_orders "$1") > $2)); }

wait_for_orders() {
  local shop
  for ((shop = 1; shop <= shop_count; shop++)); do wait_until has_more_orders "$shop" "$(count_orders "$shop")"; done
}

# An acknowledged order must exist once. One with an unknown outcome (504) may exist once, and any other must not.
check_orders() { # shop
  local stored=$work/shop-$1.stored lost extra
  curl -sS --fail-with-body "$shops/$1/orders" | jq -r '.[].article' | sort >"$stored"
  [[ -z $(uniq -d "$stored") ]] || fail "shop $1 has orders twice: $(uniq -d "$stored")"
  lost=$(awk '$2 == 200 { print $1 }' "$work/shop-$1.orders" | sort | comm -23 - "$stored")
  extra=$(awk '$2 == 200 || $2 == 504 { print $1 }' "$work/shop-$1.orders" | sort | comm -13 - "$stored")
  [[ -z $lost$extra ]] || fail "shop $1 has lost the orders \"$lost\", and has the rejected ones \"$extra\"."
}

wait_for_releases() {
  wait_until prints "3 of 3" ready_pods one
  wait_until prints "3 of 3" ready_pods two
}

test_tenants() {
  local release shop sample target moving orderers=() first=$work/first-migration
  step "samples/tenants on two releases"
  kubectl create secret generic tenants --from-literal="DISTDB_CLUSTER_SECRET=$(openssl rand -hex 32)" \
    --from-literal="DISTDB_TOKEN=$(openssl rand -hex 32)" >/dev/null
  kubectl create secret generic tenants-two --from-literal="DISTDB_CLUSTER_SECRET=$(openssl rand -hex 32)" \
    --from-literal="DISTDB_TOKEN=$(token_of tenants)" >/dev/null
  helm install one "$chart" --set tls.allowHttp=true,secretName=tenants >/dev/null
  helm install two "$chart" --set tls.allowHttp=true,secretName=tenants-two >/dev/null
  wait_for_releases
  target=http://$(address_of two):8080
  token_of tenants-two >"$work/target-token"
  mkdir "$first"
  cp samples/tenants/migrations/0001_* "$first"
  tool one shell -c "CREATE DATABASE shop" >/dev/null
  tool one migrate "$first" --databases 'shop*' >/dev/null
  ConnectionStrings__Shops="Servers=http://$(address_of one):8080;Trusted Servers=$target;Token=$(token_of tenants)" \
    serve dotnet samples/tenants/bin/Debug/net11.0/tenants.dll --urls "${shops%/shops}"
  sample=$!
  wait_until curl -s "$shops"
  for ((shop = 1; shop <= shop_count; shop++)); do
    curl -sS --fail-with-body -X POST "$shops/$shop"
    order_articles "$shop" &
    orderers+=("$!")
  done
  wait_for_orders

  # Each of these commands may fail when a pod is killed. Then the same command completes it.
  step "migrating the shops while a pod is killed"
  tool one migrate samples/tenants/migrations --databases 'shop*' >>"$work/tenants.log" 2>&1 &
  moving=$!
  kill_pod one-0
  wait "$moving" || wait_until tool one migrate samples/tenants/migrations --databases 'shop*'
  for shop in 1 2 3 4; do
    step "moving shop $shop while a pod is killed"
    wait_for_releases
    wait_for_orders
    tool one move "shop_$shop" --to "$target" --to-token-file "$work/target-token" >>"$work/tenants.log" 2>&1 &
    moving=$!
    sleep "0.$shop"
    if ((shop % 2)); then kill_pod "two-$((shop / 2))"; else kill_pod "one-$((shop / 2))"; fi
    wait "$moving" || wait_until tool one move "shop_$shop" --to "$target" --to-token-file "$work/target-token"
  done

  wait_for_releases
  wait_for_orders
  touch "$work/stop-orders"
  wait "${orderers[@]}"
  for ((shop = 1; shop <= shop_count; shop++)); do check_orders "$shop"; done
  prints "shop shop_5 shop_6" migrated_shops one
  prints "shop_1 shop_2 shop_3 shop_4" migrated_shops two
  echo "  responses to orders: $(cut -d ' ' -f 2 "$work"/shop-*.orders | sort | uniq -c | awk '{ printf "%s times %s; ", $1, $2 }')"
  kill "$sample"
  for release in one two; do
    tool "$release" verify >/dev/null
    helm uninstall "$release" >/dev/null
  done
  wait_until prints "" kubectl get pods -o name
}

migrated_shops() { # release
  tool "$1" migrate samples/tenants/migrations --databases 'shop*' --status --json |
    jq -r '[.databases[] | select(.state == "up_to_date") | .name] | join(" ")'
}
