# Sourced by run.sh: starts a real Kubernetes with one machine, inside the sandbox.
host=10.88.0.1

start_network() {
  ip link set lo up
  ip link add cni0 type bridge
  # Otherwise the bridge changes its address when pods come and go.
  ip link set cni0 address 02:00:00:00:00:01 up
  ip address add "$host/24" dev cni0
  ip route add default dev cni0
  sysctl -q net.ipv4.ip_forward=1 net.bridge.bridge-nf-call-iptables=1
  mkdir -p /etc/cni/net.d
  cat >/etc/cni/net.d/10-pods.conf <<JSON
{ "cniVersion": "1.0.0", "name": "pods", "type": "bridge", "bridge": "cni0", "isGateway": true, "hairpinMode": true,
  "ipam": { "type": "host-local", "subnet": "10.88.0.0/24", "routes": [{ "dst": "0.0.0.0/0" }] } }
JSON
}

# kubelet would set these values for the whole machine.
hide_kernel_settings() {
  local setting file
  for setting in vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1 kernel/keys/root_maxkeys=1000000 \
    kernel/keys/root_maxbytes=25000000; do
    file=$(mktemp -p /run)
    echo "${setting#*=}" >"$file"
    mount --bind "$file" "/proc/sys/${setting%=*}"
  done
}

start_containerd() { # image-name
  cat >"$work/containerd.toml" <<TOML
version = 2
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "distdb-pause:1"
restrict_oom_score_adj = true
disable_apparmor = true
disable_cgroup = true
disable_hugetlb_controller = true
cni.bin_dir = "/usr/lib/cni"
TOML
  serve containerd --config "$work/containerd.toml"
  wait_until ctr version

  # The image that holds a pod's namespaces is a program that waits.
  echo 'int pause(void); int main(void) { for (;;) pause(); }' | gcc -static -x c -o "$work/pause" -
  start_docker --bridge=none --iptables=false
  tar -C "$work" -c pause | docker import -c 'ENTRYPOINT ["/pause"]' - distdb-pause:1 >/dev/null
  docker load -q -i "$cache/images.tar" >/dev/null
  docker tag distdb "$1"
  docker save "$1" distdb-pause:1 | ctr -n k8s.io images import - >/dev/null
  kill "$!"
}

start_control_plane() {
  local token
  token=$(openssl rand -hex 16)
  echo "$token,admin,admin,system:masters" >"$work/tokens.csv"
  openssl genrsa -out "$work/accounts.key" 2048
  export KUBECONFIG=$work/kubeconfig KUBECACHEDIR=$work/kubecache HELM_CACHE_HOME=$work/helm
  cat >"$KUBECONFIG" <<YAML
apiVersion: v1
kind: Config
clusters: [{ name: test, cluster: { server: "https://$host:6443", certificate-authority: $work/tls/apiserver.crt } }]
users: [{ name: admin, user: { token: "$token" } }]
contexts: [{ name: test, context: { cluster: test, user: admin } }]
current-context: test
YAML
  serve etcd --data-dir /run/etcd
  serve kube-apiserver --etcd-servers http://127.0.0.1:2379 --cert-dir "$work/tls" --token-auth-file "$work/tokens.csv" \
    --authorization-mode RBAC --service-account-issuer https://kubernetes.default.svc --service-account-key-file "$work/accounts.key" \
    --service-account-signing-key-file "$work/accounts.key" --service-cluster-ip-range 10.96.0.0/16 --advertise-address "$host" \
    --kubelet-preferred-address-types InternalIP
  wait_until kubectl get --raw /readyz
  serve kube-controller-manager --kubeconfig "$KUBECONFIG" --leader-elect=false --service-account-private-key-file "$work/accounts.key" \
    --root-ca-file "$work/tls/apiserver.crt"
  serve kube-scheduler --kubeconfig "$KUBECONFIG" --leader-elect=false
}

start_machine() {
  cat >"$work/kubelet.yaml" <<YAML
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
authentication: { anonymous: { enabled: true }, webhook: { enabled: false } }
authorization: { mode: AlwaysAllow }
cgroupDriver: cgroupfs
cgroupsPerQOS: false
enforceNodeAllocatable: []
evictionHard: { nodefs.available: 100Mi }
imageGCHighThresholdPercent: 100
failCgroupV1: false
failSwapOn: false
oomScoreAdj: 0
volumePluginDir: /run/volume-plugins
resolvConf: ""
clusterDNS: [$host]
clusterDomain: cluster.local
YAML
  hostname machine
  serve kubelet --config "$work/kubelet.yaml" --kubeconfig "$KUBECONFIG" --node-ip "$host"
  wait_until kubectl wait --for condition=Ready node/machine
  serve kube-proxy --kubeconfig "$KUBECONFIG" --proxy-mode iptables --conntrack-max-per-core 0 --conntrack-tcp-timeout-established 0 \
    --conntrack-tcp-timeout-close-wait 0 --oom-score-adj 0

  # Real clusters also cache names for 30 s.
  cat >"$work/Corefile" <<COREFILE
. {
  bind $host
  kubernetes cluster.local {
    kubeconfig $KUBECONFIG test
    ttl 30
  }
  cache 30
}
COREFILE
  serve coredns -conf "$work/Corefile"
}

create_volumes() { # count
  local i
  for ((i = 0; i < $1; i++)); do
    mkdir "/var/lib/volume-$i"
    kubectl apply -f - >/dev/null <<YAML
apiVersion: v1
kind: PersistentVolume
metadata: { name: volume-$i }
spec:
  capacity: { storage: 10Gi }
  accessModes: [ReadWriteOnce]
  local: { path: /var/lib/volume-$i }
  nodeAffinity:
    required:
      nodeSelectorTerms: [{ matchExpressions: [{ key: kubernetes.io/hostname, operator: Exists }] }]
YAML
  done
}

start_kubernetes() { # image-name
  start_network
  hide_kernel_settings
  start_containerd "$1"
  start_control_plane
  start_machine
  create_volumes 18
}
