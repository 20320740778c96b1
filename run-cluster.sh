#!/usr/bin/env bash
# Builds DistDb, and runs a master and n nodes on this machine until Ctrl-C.
set -euo pipefail

usage() {
  cat <<'EOF'
Usage: run-cluster.sh <n> [--base-port PORT] [--data FOLDER] [--fresh] [--tls] [-- COMMAND...]

Starts a master on PORT and n nodes on PORT+1 to PORT+n. Ctrl-C stops them.

  <n>               number of nodes besides the master, 0 to 99
  --base-port PORT  port of the master (default: 8080)
  --data FOLDER     folder for the nodes' data and logs, kept between runs (default: ./data)
  --fresh           delete the data of earlier runs in FOLDER
  --tls             use HTTPS, with a temporary CA and certificate that are created in FOLDER/tls
  -- COMMAND...     when the cluster is ready, run this command, stop the cluster and return the command's exit code.
                    DISTDB_URL contains the cluster's address, and with --tls, DISTDB_CA the CA
EOF
}

wrong_usage() {
  echo "run-cluster.sh: $1" >&2
  usage >&2
  exit 2
}

fail() {
  echo "run-cluster.sh: $1" >&2
  exit 1
}

is_number() { # text min max
  [[ $1 =~ ^[0-9]{1,5}$ ]] && ((10#$1 >= $2 && 10#$1 <= $3))
}

nodes='' base_port=8080 data=data fresh=no tls=no command=()
while (($# > 0)); do
  case $1 in
    -h | --help) usage; exit 0 ;;
    --base-port | --data)
      (($# > 1)) || wrong_usage "$1 requires a value."
      if [[ $1 == --data ]]; then data=$2; else base_port=$2; fi
      shift ;;
    --fresh) fresh=yes ;;
    --tls) tls=yes ;;
    --) shift; (($# > 0)) || wrong_usage "the command after -- is missing."; command=("$@"); break ;;
    -*) wrong_usage "unknown option $1." ;;
    *) [[ -z $nodes ]] || wrong_usage "unexpected argument $1."; nodes=$1 ;;
  esac
  shift
done
[[ -n $nodes ]] || wrong_usage "the number of nodes is missing."
is_number "$nodes" 0 99 || wrong_usage "the number of nodes must be from 0 to 99, not '$nodes'."
is_number "$base_port" 1 65535 || wrong_usage "--base-port must be from 1 to 65535, not '$base_port'."
nodes=$((10#$nodes)) base_port=$((10#$base_port))
((base_port + nodes <= 65535)) || wrong_usage "--base-port $base_port is too high for $((nodes + 1)) ports."
[[ -n $data ]] || wrong_usage "--data requires a folder."

root=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
data=$(realpath -m -- "$data")
logs=$data/logs
certificates=$data/tls
scheme=http options=()
pids=() # running nodes, by id
command_pid=
program=()

# Prints the status code of a GET request, or nothing if it fails. Needs only bash, and openssl for TLS.
http_status() ( # port path
  if [[ $tls == yes ]]; then
    printf 'GET %s HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n' "$2" |
      timeout 5 openssl s_client -quiet -verify_quiet -verify_return_error -verify_ip 127.0.0.1 -CAfile "$certificates/ca.pem" \
        -connect "127.0.0.1:$1" | { read -r _ code _ && echo "$code"; }
    exit
  fi
  exec 3<>"/dev/tcp/127.0.0.1/$1" || exit
  printf 'GET %s HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n' "$2" >&3
  read -r -t 5 _ code _ <&3 && echo "$code"
) 2>/dev/null

port_in_use() ( exec 3<>"/dev/tcp/127.0.0.1/$1" ) 2>/dev/null

show_log() { # id
  echo "Last lines of $logs/node-$1.log:" >&2
  tail -n 20 "$logs/node-$1.log" | sed 's/^/  /' >&2
}

is_running() { # id
  [[ -n ${pids[$1]:-} ]] && kill -0 "${pids[$1]}" 2>/dev/null
}

# Stops all nodes at the same time, and kills those that are still running after 20 s.
stop_nodes() {
  trap '' INT TERM HUP
  if [[ -n $command_pid ]]; then
    kill -TERM "$command_pid" 2>/dev/null || true
    wait "$command_pid" 2>/dev/null || true
  fi
  local id deadline=$((SECONDS + 20))
  for id in "${!pids[@]}"; do
    kill -TERM "${pids[$id]}" 2>/dev/null || true
  done
  for id in "${!pids[@]}"; do
    while is_running "$id" && ((SECONDS < deadline)); do
      sleep 0.05
    done
    if is_running "$id"; then
      echo "Node $id did not stop within 20 s; killing it." >&2
      kill -KILL "${pids[$id]}" 2>/dev/null || true
    fi
    wait "${pids[$id]}" 2>/dev/null || true
  done
  pids=()
}

stop_on_signal() {
  echo
  echo "Stopping ..."
  stop_nodes
  echo "All nodes have stopped. Their data is in $data."
  # The signal is the normal way to stop the cluster, but an interrupted command has failed.
  [[ -z $command_pid ]] || exit 130
  exit 0
}

# A native build starts much faster, but takes minutes to build. So it is used if it is up to date, but not built here.
build() {
  local native
  if native=$("$root/packaging/native.sh" --find); then
    program=("$native")
    return
  fi
  command -v dotnet >/dev/null ||
    fail "the build requires the .NET SDK 10; see https://learn.microsoft.com/dotnet/core/install/linux-debian"
  # Code analysis takes half of the build time and is disabled. The separate folder keeps this build from being used where analysis is
  # required. The output shows the progress; after the first empty line, it is a summary. The compiler runs too briefly to gain from
  # recompiling its own code.
  echo "Building ..."
  DOTNET_NOLOGO=1 DOTNET_SYSTEM_GLOBALIZATION_INVARIANT=1 DOTNET_TieredPGO=0 DOTNET_TC_CallCountThreshold=300 \
    dotnet build "$root/DistDb.csproj" -c Release --artifacts-path "$root/artifacts/cluster" -p:RunAnalyzers=false \
    -v minimal --nologo -tl:off | sed -u '/^$/,$d' || fail "the build failed."
  program=(dotnet "$root/artifacts/cluster/bin/DistDb/release/distdb.dll")
}

clear_data() {
  local node
  for node in "$data"/node-*/; do
    # A running node holds this lock.
    if [[ -e $node/node.lock ]] && command -v flock >/dev/null && ! flock -n "$node/node.lock" true; then
      fail "a running node uses $node; stop it, or use another --data folder."
    fi
  done
  rm -rf -- "$data"/node-[0-9]* "$data/cluster.secret" "$certificates" "$logs"
}

# Creates a CA and a certificate for this machine, or reuses those of an earlier run. The CA's key is deleted, so it cannot sign others.
make_certificates() {
  command -v openssl >/dev/null || fail "--tls requires openssl; install it (on Debian: apt-get install openssl)."
  local draft=$certificates.new
  if openssl x509 -checkend 86400 -noout -in "$certificates/node.pem" &>/dev/null &&
    openssl verify -CAfile "$certificates/ca.pem" "$certificates/node.pem" &>/dev/null; then
    return
  fi
  rm -rf -- "$draft" "$certificates"
  local key=(-newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes)
  (
    mkdir -p "$draft" && cd "$draft" &&
      printf '%s\n' subjectAltName=DNS:localhost,IP:127.0.0.1,IP:::1 extendedKeyUsage=serverAuth >extensions &&
      openssl req -x509 "${key[@]}" -keyout ca.key -out ca.pem -days 30 -subj "/CN=DistDb temporary CA" &&
      openssl req "${key[@]}" -keyout node.key -out request -subj /CN=localhost &&
      openssl x509 -req -in request -CA ca.pem -CAkey ca.key -CAcreateserial -days 30 -extfile extensions -out node.pem &&
      find . -type f ! -name ca.pem ! -name node.pem ! -name node.key -delete
  ) &>"$logs/openssl.log" || fail "openssl could not create the certificates; see $logs/openssl.log."
  mv -- "$draft" "$certificates"
}

# Nodes use the addresses in their files unless --peers is set. After a run with --tls, these begin with https://.
plain_addresses() {
  local id list=
  for ((id = 0; id <= nodes; id++)); do
    list+=,$id=http://127.0.0.1:$((base_port + id))
  done
  echo "${list#,}"
}

start_node() { # id
  set_node_command "$1"
  "${node_command[@]}" >"$logs/node-$1.log" 2>&1 </dev/null &
  pids[$1]=$!
}

set_node_command() { # id
  local role=(node "$1" "$nodes")
  (($1 > 0)) || role=(master "$nodes")
  node_command=("${program[@]}" "${role[@]}" --base-port "$base_port" --data "$data" "${options[@]}")
}

wait_until_ready() {
  local id deadline=$((SECONDS + 60))
  for ((id = 0; id <= nodes; id++)); do
    until [[ $(http_status $((base_port + id)) /health/ready) == 200 ]]; do
      local other
      for other in "${!pids[@]}"; do
        if ! is_running "$other"; then
          show_log "$other"
          fail "node $other did not start."
        fi
      done
      if ((SECONDS >= deadline)); then
        show_log "$id"
        fail "node $id is not ready after 60 s."
      fi
      sleep 0.1
    done
  done
}

# Returns when all nodes have exited. A signal interrupts the wait, and its trap ends the script.
watch_nodes() {
  local died id status
  while ((${#pids[@]} > 0)); do
    status=0
    # Hide Bash's own message about a killed process.
    wait -n -p died "${pids[@]}" 2>/dev/null || status=$?
    for id in "${!pids[@]}"; do
      if [[ ${pids[$id]} == "${died:-}" ]]; then
        unset "pids[$id]"
        set_node_command "$id"
        printf 'Node %s exited unexpectedly (exit code %s). Its log is %s. To start it again:\n ' "$id" "$status" "$logs/node-$id.log" >&2
        printf ' %q' "${node_command[@]}" >&2
        echo >&2
      fi
    done
  done
}

for ((id = 0; id <= nodes; id++)); do
  ! port_in_use $((base_port + id)) ||
    fail "port $((base_port + id)) is in use; stop the program that uses it, or use another --base-port."
done
build
[[ $fresh == no ]] || clear_data

# Only this user can read logs and keys. COMMAND creates its files with the usual permissions.
usual_umask=$(umask)
umask 077
mkdir -p "$logs"
chmod -R go= "$logs"
if [[ $tls == yes ]]; then
  make_certificates
  scheme=https
  options=(--cert "$certificates/node.pem" --key "$certificates/node.key" --ca "$certificates/ca.pem")
elif [[ -e $certificates ]]; then
  options=(--peers "$(plain_addresses)")
fi

trap stop_on_signal INT TERM HUP
trap stop_nodes EXIT
for ((id = 0; id <= nodes; id++)); do
  start_node "$id"
done
umask "$usual_umask"
wait_until_ready

echo "The cluster is ready:"
echo "  master  $scheme://localhost:$base_port"
for ((id = 1; id <= nodes; id++)); do
  echo "  node $id  $scheme://localhost:$((base_port + id))"
done

if ((${#command[@]} > 0)); then
  # In the background, because bash handles signals only after a foreground command has ended.
  export DISTDB_URL=$scheme://127.0.0.1:$base_port
  [[ $tls == no ]] || export DISTDB_CA=$certificates/ca.pem
  "${command[@]}" <&0 &
  command_pid=$!
  status=0
  # Hide Bash's own message about a killed node, which does not name it.
  wait "$command_pid" 2>/dev/null || status=$?
  command_pid=
  for id in "${!pids[@]}"; do
    is_running "$id" || echo "Node $id exited while the command was running. Its log is $logs/node-$id.log." >&2
  done
  exit "$status"
fi

authorization=
[[ -z ${DISTDB_TOKEN:-} ]] || authorization=' -H "Authorization: Bearer $DISTDB_TOKEN"'
url=localhost:$((base_port + nodes))
if [[ $tls == yes ]]; then
  printf 'To use the tools (distdb members, show-all, ...):\n  export DISTDB_CA=%q\n' "$certificates/ca.pem"
  printf -v url -- '--cacert %q https://%s' "$certificates/ca.pem" "$url"
fi
if [[ $tls == no && $base_port != 8080 ]]; then
  # With all addresses, the tools also work while a node is down.
  addresses=$(plain_addresses | sed 's/[0-9]*=//g')
  printf 'To use the tools (distdb shell, status, ...):\n  export DISTDB_URL=%s\n' "$addresses"
fi
# Builds keep the console in this folder.
if [[ -e $root/obj/console/built ]]; then
  echo "Web console: $scheme://localhost:$base_port"
else
  echo "There is no web console, because building it requires Node.js 20.19 or newer, with npm."
  echo "To get it, install Node.js (https://nodejs.org/en/download), and run this script again."
fi
cat <<EOF
Try it:
  curl $url/query$authorization -d '{"command":"query","query":"SELECT sqlite_version()"}'
Ctrl-C stops all nodes. Logs are in $logs.
EOF
watch_nodes
fail "all nodes have exited."
