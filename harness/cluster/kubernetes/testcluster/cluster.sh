#!/usr/bin/env bash
# Runs a real Kubernetes on one Linux machine, for tests. The README explains the commands.
#   cluster.sh build | up | load IMAGE... | env | kill NODE | start NODE | down        NODE is 2 or node2
set -euo pipefail
source=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
export DIR=${DIR:-$HOME/.cache/raftlab-kubernetes}   # the binary and the state of the cluster
export N=${N:-3}                                     # nodes
export CNI=${CNI:-/usr/lib/cni}                      # network plugins, from Debian's package
export KUBECONFIG=$DIR/kubeconfig
mkdir -p "$DIR/log"
cd "$DIR"

# The control plane and DNS have the address 10.99.0.1, node 2 has 10.99.0.12, its pods 10.244.2.0/24, and this machine 10.99.0.254.

build() {
  [ -x "$CNI/ptp" ] || { apt-get update -qq && apt-get -o DPkg::Lock::Timeout=300 install -y -qq containernetworking-plugins nftables; }
  cd "$source"
  export CGO_ENABLED=0
  local flags="-s -X k8s.io/component-base/version.gitVersion=v1.35.4"
  go build -trimpath -ldflags="$flags" -o "$DIR/kube" .
  go build -trimpath -ldflags=-s -o "$DIR/pause" ./pause
  rm -f "$DIR/bin/kubectl" # go build does not replace the script of an earlier version
  # Tests call kubectl hundreds of times, and `kube kubectl` would initialize the packages of all servers each time.
  go build -trimpath -ldflags="$flags" -o "$DIR/bin/kubectl" k8s.io/kubernetes/cmd/kubectl
}

up() {
  network
  control_plane
  for i in $(seq "$N"); do start "$i"; done
  for i in $(seq "$N"); do until [ -S "node$i/run/containerd/containerd.sock" ]; do sleep 0.2; done; done
  tar -c pause | docker import -c 'ENTRYPOINT ["/pause"]' - pause:dev >/dev/null
  load pause:dev
  ./kube kubectl apply -f "$source/storageclass.yaml"
  until [ "$(./kube kubectl get node --no-headers 2>/dev/null | grep -cw Ready)" = "$N" ]; do sleep 0.5; done
  ./kube kubectl get node
}

load() { # IMAGE...: from Docker to every node
  for i in $(seq "$N"); do docker save "$@" | ctr -a "node$i/run/containerd/containerd.sock" -n k8s.io images import -; done
}

env() { # for eval: kubectl in PATH, and its context
  echo "export PATH='$DIR/bin':\$PATH KUBECONFIG='$KUBECONFIG'"
}

kill() { # NODE: a power cut. Every process of the node gets SIGKILL; its disk stays.
  builtin kill -9 "$(cat "node${1#node}.pid")"
}

start() { # NODE: also after a power cut
  set -- "${1#node}"
  for controller in /sys/fs/cgroup/*/; do mkdir -p "$controller/k8s/$1"; done
  run "k8s-$1" "node$1" unshare --mount --propagation slave --uts --pid --fork --kill-child --mount-proc \
    bash "$source/cluster.sh" node "$1"
  echo $! >"node$1.pid"
}

down() {
  if [ -f pids ]; then xargs -a pids -n 1 kill -9 2>/dev/null || true; fi
  sleep 1
  for i in $(seq "$N"); do ip netns del "k8s-$i" || true; done
  ip link del k8s0 || true
  ip netns del k8s || true
  find /sys/fs/cgroup/*/k8s -depth -type d -exec rmdir {} + || true
  rm -rf pids etcd pki node* kubeconfig /tmp/hostpath_pv
}

run() { # NETNS LOG COMMAND...: in the background. The command does not inherit open files of the caller, such as a lock
  # Linux divides the CPU time among sessions (sched(7), "The autogroup feature"). In the session of the caller, its clients would starve the servers.
  (
    for file in /proc/self/fd/*; do [ "${file##*/}" -lt 3 ] || eval "exec ${file##*/}>&-"; done
    exec setsid nsenter --net="/run/netns/$1" "${@:3}" >"log/$2" 2>&1 </dev/null
  ) &
  echo $! >>pids
}

network() { # one bridge, to which the control plane, the nodes and this machine are connected
  ip netns add k8s
  ip -n k8s link add br0 type bridge
  ip -n k8s addr add 10.99.0.1/24 dev br0
  ip -n k8s link set br0 up
  ip -n k8s link set lo up
  ip link add k8s0 type veth peer name host netns k8s
  ip -n k8s link set host master br0 up
  ip addr add 10.99.0.254/24 dev k8s0
  ip link set k8s0 up
  for i in $(seq "$N"); do
    ip netns add "k8s-$i"
    ip -n k8s link add "k8s-$i" type veth peer name k8s0 netns "k8s-$i"
    ip -n k8s link set "k8s-$i" master br0 up
    ip -n "k8s-$i" addr add "10.99.0.1$i/24" dev k8s0
    ip -n "k8s-$i" link set k8s0 up
    ip -n "k8s-$i" link set lo up
    ip -n "k8s-$i" route add default via 10.99.0.1
  done
  for i in $(seq "$N"); do # a route to the pods of each node
    ip route add "10.244.$i.0/24" via "10.99.0.1$i"
    ip -n k8s route add "10.244.$i.0/24" via "10.99.0.1$i"
    for j in $(seq "$N"); do [ "$i" = "$j" ] || ip -n "k8s-$j" route add "10.244.$i.0/24" via "10.99.0.1$i"; done
  done
}

control_plane() {
  openssl genrsa -out sa.key 2048 2>/dev/null
  token=$(openssl rand -hex 16)
  echo "$token,admin,admin,system:masters" >tokens.csv
  cat >kubeconfig <<END
apiVersion: v1
kind: Config
current-context: testcluster
contexts: [{name: testcluster, context: {cluster: testcluster, user: admin}}]
users: [{name: admin, user: {token: $token}}]
clusters: [{name: testcluster, cluster: {server: "https://10.99.0.1:6443", certificate-authority: $DIR/pki/apiserver.crt}}]
END
  chmod 600 kubeconfig tokens.csv sa.key
  run k8s etcd ./kube etcd --data-dir etcd --unsafe-no-fsync
  run k8s apiserver ./kube apiserver --etcd-servers http://127.0.0.1:2379 --advertise-address 10.99.0.1 --cert-dir pki \
    --service-cluster-ip-range 10.96.0.0/16 --service-account-issuer https://kubernetes.default.svc \
    --service-account-signing-key-file sa.key --service-account-key-file sa.key --token-auth-file tokens.csv \
    --authorization-mode RBAC --allow-privileged --kubelet-preferred-address-types InternalIP
  until [ -s pki/apiserver.crt ] && ./kube kubectl get --raw /readyz >/dev/null 2>&1; do sleep 0.5; done
  run k8s manager ./kube controller-manager --kubeconfig kubeconfig --service-account-private-key-file sa.key \
    --root-ca-file pki/apiserver.crt --use-service-account-credentials --enable-hostpath-provisioner --leader-elect=false
  # The provisioner makes volumes that only root can write. Containers that run as another user must be able to write to
  # these volumes too.
  run k8s volumes bash -c 'while sleep 0.3; do chmod -f 777 /tmp/hostpath_pv/* || true; done'
  run k8s scheduler ./kube scheduler --kubeconfig kubeconfig --leader-elect=false
  run k8s dns ./kube dns --kubeconfig kubeconfig --listen 10.99.0.1:53
}

node() { # NODE: process 1 of the node's own namespaces. If it is killed, the whole node is gone.
  local d=$DIR/node$1
  rm -rf "$d/run"
  mkdir -p "$d"/{run/netns,lib,log,cni}
  hostname "node$1"
  mount --make-rshared /
  mount --bind "$d/run" /run
  mount --bind "$d/lib" /var/lib
  mount --bind "$d/log" /var/log
  cat >"$d/cni/testcluster.conflist" <<END
{"cniVersion": "0.4.0", "name": "testcluster", "plugins": [{"type": "ptp", "ipam":
  {"type": "host-local", "subnet": "10.244.$1.0/24", "routes": [{"dst": "0.0.0.0/0"}]}}]}
END
  cat >"$d/containerd.toml" <<END
version = 2
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "pause:dev"
restrict_oom_score_adj = true
[plugins."io.containerd.grpc.v1.cri".cni]
bin_dir = "$CNI"
conf_dir = "$d/cni"
END
  cat >"$d/kubelet.yaml" <<END
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
containerRuntimeEndpoint: unix:///run/containerd/containerd.sock
authentication: {anonymous: {enabled: true}, webhook: {enabled: false}}
authorization: {mode: AlwaysAllow}
failCgroupV1: false
failSwapOn: false
cgroupDriver: cgroupfs
cgroupRoot: /k8s/$1
clusterDNS: [10.99.0.1]
clusterDomain: cluster.local
resolvConf: ""
imageGCHighThresholdPercent: 100
evictionHard: {memory.available: 1Mi, nodefs.available: 1%, imagefs.available: 1%}
nodeStatusUpdateFrequency: 2s
END
  containerd --config "$d/containerd.toml" >"log/containerd$1" 2>&1 &
  until [ -S /run/containerd/containerd.sock ]; do sleep 0.1; done
  ./kube proxy --kubeconfig kubeconfig --proxy-mode nftables --cluster-cidr 10.244.0.0/16 --conntrack-max-per-core 0 \
    >"log/proxy$1" 2>&1 &
  ./kube kubelet --kubeconfig kubeconfig --config "$d/kubelet.yaml" --node-ip "10.99.0.1$1" >"log/kubelet$1" 2>&1 &
  wait # process 1 also reaps the processes whose parents have ended
}

"$@"
