#!/bin/bash
# Runs a real Kubernetes on this machine, from conda-forge's and Debian's packages. main.ts calls it, as root.
#
#   local.sh DIR install          unpacks the programs into DIR; nothing is installed on the machine
#   local.sh DIR up               starts what is not running, and imports DIR/images.tar into new nodes
#   local.sh DIR import           imports DIR/images.tar again
#   local.sh DIR kill NODE        ends every process of a node at once, as a power cut would
#   local.sh DIR run COMMAND...   runs a command, such as kubectl, in the cluster's network
#   local.sh DIR down             ends everything, and removes the data
#
# The hub is a network namespace without a link to the machine or a default route. It holds a bridge, the control plane
# and DNS. Each node has its own network, mounts, pids, host name and cgroups, with containerd, kubelet and kube-proxy.
set -euo pipefail
SELF=$(realpath "$0") DIR=$1 STATE=$1/state
shift
export PATH=$DIR/conda/bin:$DIR/deb/usr/bin:$DIR/deb/usr/sbin:$DIR/deb/sbin:$PATH:/usr/sbin:/sbin
export KUBECONFIG=$STATE/kubeconfig KUBECACHEDIR=$STATE/kubecache
VERSION=1.34.3 NODES=5 HUB=10.200.0.1 PODS=10.244.0.0/16 SERVICES=10.96.0.0/16
CONTROLLERS="cpu cpuacct cpuset memory devices freezer blkio pids systemd unified"

fail() { echo "$1" >&2; exit 1; }
within() { # SECONDS COMMAND...
  local end=$((SECONDS + $1))
  until "${@:2}" &> /dev/null; do [ $SECONDS -lt $end ] || return 1; sleep 1; done
}
# Prints the first process of the namespaces of the hub or of a node, and fails if they do not run.
init_of() {
  local pid; pid=$(cat "$STATE/$1.pid" 2> /dev/null) || return 1
  grep -qaF "$DIR" "/proc/$pid/cmdline" 2> /dev/null && pgrep -P "$pid"
}
in_hub() { nsenter -t "$(init_of hub)" -n -- "$@"; }

install_programs() {
  [ -x "$DIR/conda/bin/helm" ] || micromamba create -q -y -p "$DIR/conda" --override-channels -c conda-forge \
    kubernetes-{server,node,client}=$VERSION kubernetes-helm etcd coredns
  [ ! -e "$DIR/deb/usr/sbin/ip6tables-restore" ] || return 0
  mkdir -p "$DIR/debs" "$DIR/deb"; cd "$DIR/debs"
  apt-get download -q containerd runc containernetworking-plugins iptables libip4tc2 libip6tc2 libxtables12 libnftnl11 \
    libnetfilter-conntrack3 libnfnetlink0
  for deb in *.deb; do dpkg -x "$deb" "$DIR/deb"; done
  # Debian would make these links when it installs the package. Here they must also find the unpacked libraries.
  local lib; lib=$(echo "$DIR"/deb/usr/lib/*-linux-gnu)
  for name in {iptables,ip6tables}{,-save,-restore}; do
    rm -f "$DIR/deb/usr/sbin/$name"
    printf '#!/bin/sh\nLD_LIBRARY_PATH=%s XTABLES_LIBDIR=%s/xtables exec %s %s "$@"\n' \
      "$lib" "$lib" "$DIR/deb/usr/sbin/xtables-nft-multi" $name > "$DIR/deb/usr/sbin/$name"
    chmod +x "$DIR/deb/usr/sbin/$name"
  done
}

# A node's cgroups are children of the caller's, so that the caller's limits still apply. This prints their directories.
make_cgroups() {
  local controller key dir
  for controller in $CONTROLLERS; do
    case $controller in systemd) key=name=systemd ;; unified) key= ;; *) key=$controller ;; esac
    dir=/sys/fs/cgroup/$controller$(awk -F: -v key="$key" '$2 == key {print $3}' /proc/self/cgroup)/phxsql-$1
    mkdir -p "$dir"; echo "$dir"
    # Otherwise a whole node would get no more processor time than one process.
    [ $controller != cpu ] || echo 4096 > "$dir/cpu.shares"
    [ $controller != cpuset ] || for file in cpus mems; do cat "$dir/../cpuset.$file" > "$dir/cpuset.$file"; done
  done
}
mount_cgroups() {
  umount -R /sys/fs/cgroup 2> /dev/null || true
  mount -t tmpfs -o mode=755 tmpfs /sys/fs/cgroup
  for controller in $CONTROLLERS; do
    mkdir /sys/fs/cgroup/$controller
    case $controller in
      unified) mount -t cgroup2 cgroup2 /sys/fs/cgroup/$controller ;;
      systemd) mount -t cgroup -o none,name=systemd cgroup /sys/fs/cgroup/$controller ;;
      *) mount -t cgroup -o $controller cgroup /sys/fs/cgroup/$controller ;;
    esac
  done
}
remove_cgroups() {
  local dir
  while read -r dir; do [ ! -d "$dir" ] || find "$dir" -depth -type d -exec rmdir {} + || return 1; done < "$1"
}

# Nothing in the namespaces may ask the machine's resolver, or write to the machine's /run.
isolate() {
  hostname "$1"; ip link set lo up
  echo "nameserver $HUB" > "$STATE/$1.resolv"; mount --bind "$STATE/$1.resolv" /etc/resolv.conf
  echo "127.0.0.1 localhost" > "$STATE/$1.hosts"; mount --bind "$STATE/$1.hosts" /etc/hosts
  mount -t tmpfs tmpfs /run
  sysctl -qw net.ipv4.ip_forward=1 net.ipv6.conf.{all,default}.disable_ipv6=1
}

run_hub() {
  isolate hub
  ip link add hub0 type bridge; ip addr add $HUB/24 dev hub0; ip link set hub0 up
  for n in $(seq $NODES); do ip route add 10.244.$n.0/24 via 10.200.0.1$n; done
  etcd --data-dir "$STATE/etcd" --unsafe-no-fsync --listen-client-urls http://127.0.0.1:2379 \
    --advertise-client-urls http://127.0.0.1:2379 --listen-peer-urls http://127.0.0.1:2380 &> "$STATE/log/etcd" &
  kube-apiserver --etcd-servers http://127.0.0.1:2379 --bind-address $HUB --advertise-address $HUB \
    --service-cluster-ip-range $SERVICES --tls-cert-file "$STATE/api.crt" --tls-private-key-file "$STATE/api.key" \
    --token-auth-file "$STATE/tokens.csv" --authorization-mode RBAC --kubelet-preferred-address-types InternalIP \
    --service-account-issuer https://$HUB:6443 --service-account-key-file "$STATE/accounts.key" \
    --service-account-signing-key-file "$STATE/accounts.key" --cert-dir "$STATE/certs" &> "$STATE/log/apiserver" &
  within 300 kubectl get --raw /readyz
  kube-controller-manager --kubeconfig "$KUBECONFIG" --leader-elect=false --secure-port 0 \
    --root-ca-file "$STATE/api.crt" --service-account-private-key-file "$STATE/accounts.key" \
    --flex-volume-plugin-dir "$STATE/flex" &> "$STATE/log/controller-manager" &
  kube-scheduler --kubeconfig "$KUBECONFIG" --leader-elect=false --secure-port 0 &> "$STATE/log/scheduler" &
  # It forwards nothing, so names outside the cluster do not exist.
  cat > "$STATE/Corefile" <<END
.:53 {
  bind $HUB
  errors
  kubernetes cluster.local in-addr.arpa {
    kubeconfig $KUBECONFIG local
  }
  template ANY ANY . {
    match "^(?:[^.]+\.){1,3}$"
    rcode NXDOMAIN
    fallthrough
  }
}
END
  coredns -conf "$STATE/Corefile" &> "$STATE/log/coredns" &
  touch "$STATE/hub.ready"
  wait
}

run_node() {
  local n=$1 home=$STATE/node$1 ip=10.200.0.1$1
  isolate node$n; mount -t sysfs sysfs /sys; mount_cgroups
  mkdir -p "$home"/{lib,log,cni,sysctl}; mount --bind "$home/lib" /var/lib; mount --bind "$home/log" /var/log
  mount --make-rshared / # Only this node's containers share them, because unshare has cut the link to the machine.
  # kubelet would set these for the whole machine, so it gets plain files instead.
  for pair in vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1 \
    kernel/keys/root_maxkeys=1000000 kernel/keys/root_maxbytes=25000000; do
    file=$home/sysctl/$(basename "${pair%=*}"); echo "${pair#*=}" > "$file"; mount --bind "$file" "/proc/sys/${pair%=*}"
  done
  touch "$home/started"; within 60 ip link show eth0
  ip addr add $ip/24 dev eth0; ip link set eth0 up
  for m in $(seq $NODES); do [ $m = $n ] || ip route add 10.244.$m.0/24 via 10.200.0.1$m; done
  ip route add blackhole 10.244.$n.0/24 metric 999
  ip route add $SERVICES dev eth0
  cat > "$home/cni/10-pods.conflist" <<END
{"cniVersion": "1.0.0", "name": "pods", "plugins": [{"type": "bridge", "bridge": "cni0", "isGateway": true,
  "hairpinMode": true, "ipam": {"type": "host-local", "subnet": "10.244.$n.0/24",
  "routes": [{"dst": "$PODS"}, {"dst": "$SERVICES"}, {"dst": "10.200.0.0/24"}]}}]}
END
  # In a container, root may lack CAP_SYS_RESOURCE. So nothing here lowers an OOM score or raises a limit.
  cat > "$home/containerd.toml" <<END
version = 2
[plugins."io.containerd.internal.v1.opt"]
  path = "$home/opt"
[plugins."io.containerd.grpc.v1.cri"]
  sandbox_image = "localhost/phxsql-test:pause"
  restrict_oom_score_adj = true
  disable_apparmor = true
  [plugins."io.containerd.grpc.v1.cri".cni]
    bin_dir = "$DIR/deb/usr/lib/cni"
    conf_dir = "$home/cni"
END
  cat > "$home/kubelet.yaml" <<END
# A file that begins with a brace would be read as JSON.
{apiVersion: kubelet.config.k8s.io/v1beta1, kind: KubeletConfiguration, cgroupDriver: cgroupfs, failCgroupV1: false,
 containerRuntimeEndpoint: "unix:///run/containerd/containerd.sock", clusterDNS: [$HUB], clusterDomain: cluster.local,
 resolvConf: "", oomScoreAdj: 0, maxOpenFiles: $(ulimit -Hn), volumePluginDir: "$home/flex", address: $ip,
 authentication: {anonymous: {enabled: true}, webhook: {enabled: false}}, authorization: {mode: AlwaysAllow},
 imageGCHighThresholdPercent: 100, evictionHard: {nodefs.available: 1Gi}}
END
  cat > "$home/kube-proxy.yaml" <<END
# A file that begins with a brace would be read as JSON.
{apiVersion: kubeproxy.config.k8s.io/v1alpha1, kind: KubeProxyConfiguration, mode: iptables, clusterCIDR: $PODS,
 oomScoreAdj: 0, clientConnection: {kubeconfig: "$KUBECONFIG"},
 conntrack: {maxPerCore: 0, tcpEstablishedTimeout: 0s, tcpCloseWaitTimeout: 0s}}
END
  containerd --config "$home/containerd.toml" &> "$STATE/log/node$n.containerd" &
  within 120 ctr version
  [ -e "$home/imported" ] || { ctr -n k8s.io images import "$DIR/images.tar"; touch "$home/imported"; }
  kubelet --config "$home/kubelet.yaml" --kubeconfig "$KUBECONFIG" --node-ip $ip --housekeeping-interval 60s \
    --node-labels topology.kubernetes.io/zone=zone$((n % 3)) &> "$STATE/log/node$n.kubelet" &
  kube-proxy --config "$home/kube-proxy.yaml" &> "$STATE/log/node$n.kube-proxy" &
  wait -n # The node ends with the first of its daemons.
}

# By PHXSQL_TEST_RECORD, an interrupted run of CI finds and ends these processes.
start() { # NAME ARGUMENTS...
  env -i PATH="$PATH" HOME="$STATE" PHXSQL_TEST_RECORD="${PHXSQL_TEST_RECORD:-}" setsid \
    unshare --net --mount --uts --ipc --pid --fork --kill-child --mount-proc \
    "$SELF" "$DIR" "${@:2}" < /dev/null &> "$STATE/log/$1" &
  echo $! > "$STATE/$1.pid"
}

start_hub() {
  mkdir -p "$STATE/log"; chmod 700 "$STATE"
  openssl req -x509 -newkey rsa:2048 -nodes -days 7 -subj /CN=kubernetes -keyout "$STATE/api.key" -out "$STATE/api.crt" \
    -addext "subjectAltName=IP:$HUB,IP:10.96.0.1,DNS:kubernetes.default.svc" 2> /dev/null
  openssl genrsa -out "$STATE/accounts.key" 2048 2> /dev/null
  local token; token=$(openssl rand -hex 16); echo "$token,admin,admin,system:masters" > "$STATE/tokens.csv"
  (umask 077; cat > "$KUBECONFIG") <<END
{apiVersion: v1, kind: Config, current-context: local, contexts: [{name: local, context: {cluster: local, user: admin}}],
 clusters: [{name: local, cluster: {server: "https://$HUB:6443", certificate-authority: "$STATE/api.crt"}}],
 users: [{name: admin, user: {token: "$token"}}]}
END
  start hub --hub
  within 320 test -e "$STATE/hub.ready" || fail "The control plane did not start. Its logs are in $STATE/log."
  # Unlike hostPath volumes, local ones get their fsGroup. Every node sees them, as if they were network disks.
  { echo '---
{apiVersion: storage.k8s.io/v1, kind: StorageClass, provisioner: kubernetes.io/no-provisioner,
 volumeBindingMode: WaitForFirstConsumer,
 metadata: {name: disks, annotations: {storageclass.kubernetes.io/is-default-class: "true"}}}'
    for i in $(seq 60); do mkdir -p "$STATE/disks/$i/lost+found"; echo "---
{apiVersion: v1, kind: PersistentVolume, metadata: {name: disk-$i}, spec: {storageClassName: disks,
 capacity: {storage: 64Gi}, accessModes: [ReadWriteOnce], local: {path: \"$STATE/disks/$i\"},
 nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/os, operator: Exists}]}]}}}}"
    done
  } | in_hub kubectl apply -f - > /dev/null
}

up() {
  [ -d /sys/fs/cgroup/memory ] || fail 'The local Kubernetes needs version 1 of cgroups. Name another with --context.'
  init_of hub > /dev/null || { down; start_hub; }
  for n in $(seq $NODES); do
    ! init_of node$n > /dev/null || continue
    in_hub ip link del node$n 2> /dev/null || true
    rm -f "$STATE/node$n/started"
    make_cgroups node$n > "$STATE/node$n.cgroups"
    start node$n --join $n
    within 60 test -e "$STATE/node$n/started" || fail "Node $n did not start. Its logs are in $STATE/log."
    in_hub ip link add node$n type veth peer name eth0 netns "$(init_of node$n)"
    in_hub ip link set node$n master hub0 up
  done
  within 600 in_hub kubectl wait --for condition=Ready --timeout 20s $(seq -f node/node%g $NODES) ||
    fail "Not all nodes got ready. Their logs are in $STATE/log."
}

# When the first process of a pid namespace dies, the kernel ends all others.
end() {
  local pid; pid=$(init_of "$1") || return 0
  kill -9 "$pid"; within 60 test ! -e "/proc/$pid"
}

down() {
  for name in $(seq -f node%g $NODES) hub; do end "$name"; done
  for file in "$STATE"/*.cgroups; do [ ! -e "$file" ] || within 30 remove_cgroups "$file"; done
  rm -rf --one-file-system "$STATE"
}

case $1 in
  install) install_programs ;;
  up | down) "$1" ;;
  import)
    for n in $(seq $NODES); do nsenter -t "$(init_of node$n)" -m -p ctr -n k8s.io images import "$DIR/images.tar"; done ;;
  kill) end "$2" ;;
  run) exec nsenter -t "$(init_of hub)" -n -- "${@:2}" ;;
  --hub) run_hub ;;
  --join) # These cgroups become the root of the node's cgroup namespace.
    while read -r dir; do echo 0 > "$dir/cgroup.procs"; done < "$STATE/node$2.cgroups"
    exec unshare --cgroup "$SELF" "$DIR" --node "$2" ;;
  --node) run_node "$2" ;;
  *) fail "There is no task $1." ;;
esac
