#!/usr/bin/env bash
# Follows docs/production.md on four containers with real systemd, in a private network. Only systemd applies the restrictions of the
# service, so no other test shows whether a node can run with them. Requires root.
# Usage: tests/run.sh systemd [PACKAGE]     default: a Debian package of the current sources
set -euo pipefail
cd "$(dirname "$0")/../../.."
. tests/Support/need.sh

fail() {
  echo "tests/run.sh systemd: $1" >&2
  exit 1
}

if [[ ${1:-} != --inside ]]; then
  ((EUID == 0)) || cannot_run "This suite requires root. Run it in a virtual machine."
  need debootstrap=debootstrap systemd-nspawn=systemd-container rsync=rsync curl=curl ip=iproute2
  work=$(mktemp -d)
  trap 'trap "" INT TERM; rm -rf "$work"; find /sys/fs/cgroup -depth -type d -path "*/distdb-${work##*.}-*" -delete' EXIT
  if (($# > 0)); then cp "$1" "$work"; else packaging/build.sh --output "$work" "linux-$(uname -m | sed 's/x86_/x/; s/aarch/arm/')"; fi
  debootstrap --variant=minbase --include=systemd,systemd-sysv,dbus,rsync,adduser,libssl3,iproute2 bookworm "$work/system" >"$work/log"
  # Ending the first process of these namespaces ends all containers.
  unshare --net --mount --pid --fork --kill-child --mount-proc tests/Ecosystem/systemd/run.sh --inside "$work"
  echo "The service passed."
  exit
fi

page=$PWD/docs/production.md runbook=$PWD/docs/runbook.md work=$2 hosts=(10.77.0.1 10.77.0.2 10.77.0.3 10.77.0.4)
cd "$work"
dpkg-deb --extract distdb_*.deb own
PATH=$work/own/usr/bin:$PATH

# Prints a block of commands of the page, with the containers' addresses.
step() { # number
  awk -v n="$1" '/^```sh/ { i++; next } /^```/ { if (i == n) exit } i == n' "$page" |
    sed "s/db0.example.org/${hosts[0]}/; s/db1.example.org/${hosts[1]}/; s/db2.example.org/${hosts[2]}/; s/db3.example.org/${hosts[3]}/"
}

wait_until() { # what command...
  local end=$((SECONDS + 60))
  until "${@:2}" >out 2>&1; do
    ((SECONDS < end)) || fail "$1: $(cat out; ./on "${hosts[0]}" journalctl -u distdb -n 30)"
    sleep 0.2
  done
}

# Runs a command in a container. rsync calls it like ssh.
cat >on <<SCRIPT
#!/bin/bash
[[ \$1 != -l ]] || shift 2
exec nsenter -t "\$(pgrep -P "\$(cat "$work/\$1.pid")")" -a env -i PATH=/usr/sbin:/usr/bin:/sbin:/bin sh -ec "\${*:2}"
SCRIPT
chmod +x on

mount --make-rprivate /
mount -t tmpfs tmpfs /run
ip link add bridge0 up type bridge
ip address add 10.77.0.254/24 dev bridge0
for id in 0 1 2 3; do
  mkdir -p "$id"/{changes,work,root}
  mount -t overlay overlay -o "lowerdir=system,upperdir=$id/changes,workdir=$id/work" "$id/root"
  : >"$id/root/etc/machine-id"
  cp distdb_*.deb "$id/root"
  (
    # In a shared control group, each systemd would take the other containers' nodes for processes of its own service.
    for hierarchy in /sys/fs/cgroup{,/systemd,/unified}; do
      [[ -f $hierarchy/cgroup.procs ]] || continue
      mkdir "$hierarchy/distdb-${work##*.}-$id"
      echo "$BASHPID" >"$hierarchy/distdb-${work##*.}-$id/cgroup.procs"
    done
    exec systemd-nspawn -q -b -D "$id/root" -M "db$id" --register=no --keep-unit --network-bridge=bridge0 --console=passive
  ) &
  echo $! >"${hosts[id]}.pid"
done

step 1 | bash -e
for host in "${hosts[@]}"; do
  wait_until "$host has not booted" ./on "$host" systemctl is-active multi-user.target
  ./on "$host" "ip address add $host/24 dev host0; ip link set host0 up; cd /; $(step 2)"
done
step 3 | RSYNC_RSH=$work/on bash -e
start() { # host
  ./on "$1" "$(step 4)" || fail "the service does not start: $(./on "$1" journalctl -u distdb -n 30)"
}
for host in "${hosts[@]:0:3}"; do
  start "$host"
done
wait_until "the restore has failed" ./on "${hosts[1]}" "cd /etc/distdb; $(step 5)"
cat out

is_healthy() { step 6 | bash -e | tee /dev/stderr | awk '!/^ok/ { bad = 1 } END { exit bad }'; }
wait_until "doctor is not content" is_healthy

# ProductionTests runs the page's C# program. Here the shell saves its order, with the same token.
echo "- an application connects with its token and the CA"
in_cluster() { (cd cluster && step "$1" | RSYNC_RSH=$work/on bash -e); }
in_cluster 7
(cd cluster && distdb shell shop --token-file shop.token -c "CREATE TABLE orders AS SELECT 'coffee' AS item")
in_cluster 8 | grep coffee || fail "curl does not return the order"
in_cluster 9

echo "- a fourth machine joins, and returns after a restart"
in_cluster 10
in_cluster 11
start "${hosts[3]}"
is_voter() { in_cluster 12 | tee /dev/stderr | grep "$1.* voter "; }
wait_until "the fourth node does not vote" is_voter "${hosts[3]}"
./on "${hosts[3]}" systemctl restart distdb
wait_until "doctor is not content" is_healthy

echo "- systemd restarts a node after a crash, and after an upgrade"
./on "${hosts[2]}" systemctl kill --signal=KILL distdb
wait_until "the node has not returned" ./on "${hosts[2]}" 'systemctl show -p NRestarts distdb | grep =1; systemctl is-active distdb'
./on "${hosts[2]}" 'dpkg -i /distdb_*.deb; systemctl is-active distdb'
wait_until "doctor is not content" is_healthy

echo "- the runbook's forms for the service recover from a lost majority"
for host in "${hosts[@]}"; do
  ./on "$host" systemctl stop distdb
done
recover=$(grep -o 'runuser [^`]*' "$runbook")
./on "${hosts[0]}" "${recover/PEERS/$(sed -n 's/^DISTDB_PEERS=//p' cluster/node-0/distdb.env)} --force --yes; systemctl start distdb"
wait_until "the survivor lacks the order" ./on "${hosts[0]}" 'cd /etc/distdb; distdb shell shop -c "SELECT * FROM orders" | grep coffee'
for id in 1 2; do
  rebuild="node $id 2 --rebuild --join https://${hosts[0]}:8080"
  ./on "${hosts[id]}" "sed -i 's|^DISTDB_START=.*|DISTDB_START=\"$rebuild\"|' /etc/distdb/distdb.env; systemctl restart distdb"
  wait_until "node $id does not vote" is_voter "${hosts[id]}"
done
in_cluster 8 | grep coffee || fail "a rebuilt node does not return the order"

echo "- doctor finds a key that all users can read"
./on "${hosts[2]}" 'chmod 755 /etc/distdb; chmod 644 /etc/distdb/node.key'
wait_until "doctor does not warn" ./on "${hosts[2]}" 'cd /etc/distdb; distdb doctor | grep "^warning secrets.*node.key"'

echo "- a purge keeps the backups"
./on "${hosts[2]}" 'dpkg --purge distdb; ls /var/backups/distdb/*.list'
