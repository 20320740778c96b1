#!/usr/bin/env bash
# Checks the HTTP API with public tools: a linter for the OpenAPI document, and with a cluster of three nodes, a generated client, the
# Postman collection, and Prometheus's check of the metrics. Requires npm with Node.js 26 or newer, and promtool (on Debian the package
# prometheus).
set -euo pipefail
. "$(dirname "$0")/../../Support/free-port.sh"
. "$(dirname "$0")/../../Support/need.sh"
cd "$(dirname "$0")"

need promtool=prometheus
need_npm_packages .
export PATH=$PWD/node_modules/.bin:$PATH REDOCLY_TELEMETRY=off REDOCLY_SUPPRESS_UPDATE_NOTICE=true

document=../../../Node/Api/openapi.json
redocly lint --config redocly.yaml "$document"
openapi-typescript "$document" --output api.d.ts
tsc

data=$(mktemp -d)
trap 'rm -rf "$data"' EXIT
# shellcheck disable=SC2016
../../../run-cluster.sh 2 --base-port "$(free_port)" --data "$data" -- bash -euc '
  newman run ../../../docs/distdb.postman_collection.json --env-var "baseUrl=$DISTDB_URL" --disable-unicode \
    --reporters cli --reporter-cli-no-banner --reporter-cli-no-success-assertions
  node out/client.js
  echo "The generated client works."
  curl --silent --fail "$DISTDB_URL/metrics" | promtool check metrics
  echo "The metrics are valid."
'
