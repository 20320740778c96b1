# Sourced by the suites for Docker and Kubernetes. Both change firewall rules, mounts and settings of the kernel, so they run in private
# namespaces. Requires root, Debian, cgroup v1 and micromamba.
. tests/Support/need.sh

# Tools and images are kept outside the project, because the formatter also searches ignored folders, and did not finish with them.
cache=${XDG_CACHE_HOME:-$HOME/.cache}/distdb-containers
PATH=$PATH:/usr/sbin:/sbin
controllers=(cpu cpuacct cpuset memory devices freezer blkio pids)

fail() {
  echo "FAILED: $1" >&2
  exit 1
}

step() { echo "- $1 (at $SECONDS s)"; }

wait_until() { # command...
  local end=$((SECONDS + 180))
  until "$@" >"$work/last" 2>&1; do
    ((SECONDS < end)) || fail "waited in vain for: $* $(tail -n 20 "$work/last")"
    sleep 0.5
  done
}

# Fails unless a command prints this text.
prints() { # text command...
  local output
  output=$("${@:2}") || return
  [[ $output == "$1" ]] || { echo "\"${*:2}\" printed \"$output\" instead of \"$1\"." >&2; return 1; }
}

# Starts a server, which ends with the namespace.
serve() { # program arguments...
  "$@" >>"$work/$1.log" 2>&1 &
}

# Runs a function of this suite in new namespaces and cgroups. All its processes end with it.
run_isolated() { # function unshare-options...
  local controller group groups=() status=0
  for controller in "${controllers[@]}"; do
    group=/sys/fs/cgroup/$controller$(awk -F : "\$2 ~ /(^|,)$controller(,|\$)/ { print \$3 }" /proc/self/cgroup)/distdb-$$
    mkdir -p "$group"
    [[ $controller != cpuset ]] || cp "$group"/../cpuset.{cpus,mems} "$group"
    # The cgroup competes with the caller's whole session as an equal, whatever "nice" says in there. Its dozens of servers need more.
    [[ $controller != cpu ]] || echo $((32 * 1024)) >"$group/cpu.shares"
    groups+=("$group")
  done
  (
    for group in "${groups[@]}"; do echo "$BASHPID" >"$group/cgroup.procs"; done
    exec unshare --mount --uts --pid --cgroup --fork --kill-child --mount-proc "${@:2}" "$script" --inside "$1"
  ) || status=$?
  wait_until remove_groups "${groups[@]}"
  ((status == 0)) || fail "the logs are in $work."
}

remove_groups() { # folder...
  local group
  for group in "$@"; do
    [[ ! -d $group ]] || find "$group" -depth -type d -exec rmdir {} + || return
  done
}

# Replaces the folders in which the servers write.
mount_private_folders() {
  local folder controller root
  root=$(mktemp -d -p "$work")
  mount --make-rprivate /
  for folder in /var/lib /var/log /opt; do
    mkdir -p "$root$folder"
    mount --bind "$root$folder" "$folder"
  done
  mkdir "$root/etc" "$root/overlay"
  cp -L /etc/resolv.conf "$root/etc"
  mount -t overlay overlay -o "lowerdir=/etc,upperdir=$root/etc,workdir=$root/overlay" /etc
  mount -t tmpfs tmpfs /run
  umount --lazy /sys
  mount -t sysfs sysfs /sys
  mount -t tmpfs tmpfs /sys/fs/cgroup
  for controller in "${controllers[@]}"; do
    mkdir "/sys/fs/cgroup/$controller"
    mount -t cgroup -o "$controller" cgroup "/sys/fs/cgroup/$controller"
  done
  mount --make-rshared /
  export DOCKER_CONFIG=$root/docker DOCKER_HOST=unix:///run/docker.sock
}

start_docker() { # options...
  serve dockerd --oom-score-adjust=0 "$@"
  wait_until docker info
}

# Creates the Dockerfile's base images without a registry: Debian, and Debian with this machine's Node.js, .NET and trusted CAs.
import_base_images() {
  local root=$work/base node
  debootstrap --variant=minbase bookworm "$root" >"$work/debootstrap.log"
  tar -C "$root" -c . | docker import - debian:12-slim
  node=$(readlink -f "$(command -v node)")
  mkdir "$work/build"
  cp -r "$(dirname "$(readlink -f "$(command -v dotnet)")")" "$work/build/dotnet"
  cp -r "$(dirname "$(readlink -f "$(command -v npm)")")/.." "$work/build/npm"
  cp "$node" /etc/ssl/certs/ca-certificates.crt "$work/build"
  docker build --network host -t node:26-bookworm -f - "$work/build" <<'DOCKERFILE'
FROM debian:12-slim
RUN apt-get update && apt-get install -y --no-install-recommends ca-certificates gcc libc6-dev zlib1g-dev libicu72
COPY dotnet /usr/share/dotnet
COPY npm /usr/local/lib/npm
COPY node /usr/local/bin/
COPY ca-certificates.crt /etc/ssl/certs/
RUN ln -s /usr/local/lib/npm/bin/npm-cli.js /usr/local/bin/npm
ENV NODE_EXTRA_CA_CERTS=/etc/ssl/certs/ca-certificates.crt NUGET_CERT_REVOCATION_MODE=offline
DOCKERFILE
}

# Builds the image from the files that a clone has. This needs the machine's network, in which the daemon changes nothing.
build_image() {
  start_docker --data-root "$cache/docker" --bridge=none --iptables=false --ip-forward=false --ip-masq=false
  docker image inspect node:26-bookworm >/dev/null 2>&1 || import_base_images >"$work/base.log"
  mkdir "$work/clone"
  git ls-files -z --cached --others --exclude-standard | tar --null --ignore-failed-read -T - -c | tar -C "$work/clone" -x
  (cd "$work/clone" && docker build --network host -f packaging/Dockerfile -t distdb . >"$work/build.log")
  docker save distdb debian:12-slim -o "$cache/images.tar"
  docker run --rm --network none --entrypoint cat distdb /usr/bin/distdb >"$cache/distdb"
  chmod +x "$cache/distdb"
  kill "$!"
  wait "$!"
}

# Runs a suite's function with the image in $cache/images.tar, and its executable in $cache/distdb.
run_suite() { # function arguments...
  if [[ ${2:-} == --inside ]]; then
    mount_private_folders
    "$3"
    exit
  fi

  ((EUID == 0)) || cannot_run "This suite requires root. Run it in a virtual machine."
  [[ -d /sys/fs/cgroup/memory ]] || cannot_run "This suite requires cgroup v1. Boot with systemd.unified_cgroup_hierarchy=0."
  need_npm
  need dockerd=docker.io iptables=iptables debootstrap=debootstrap ip=iproute2 conntrack=conntrack curl=curl jq=jq openssl=openssl \
    gcc=build-essential /usr/lib/cni/bridge=containernetworking-plugins
  need_conda_packages distdb-containers/tools docker-compose kubernetes-{server,node,client}=1.34 kubernetes-helm etcd coredns
  work=$(mktemp -d)
  export work
  if [[ ${2:-} != --no-build ]]; then
    step "building the image, which takes several minutes"
    run_isolated build_image
  fi
  run_isolated "$1" --net
  rm -rf "$work"
  echo "Passed."
}
