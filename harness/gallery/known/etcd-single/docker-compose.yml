version: "2.4"

x-raftlab:
  about: "one node of etcd with default settings; a variant selects the release"
  prepare: ../etcd/prepare
  client: ./../etcd/bin/client
  go: go.etcd.io/etcd/server/v3@v${ETCD_RELEASE:-3.7.3}
  go-client: ../etcd
  nodes: n1
  port: 2379
  functions: get,put,delete,cas,change,change-many,watch,read-at,change-at,grant,refresh,exists,acquire,release,renew,fenced-write,status
  client-commands: compact,defragment,snapshot,hash,alarms,role
  not-promised: damaged-files # as raftlab init writes for etcd
  alternatives: # from etcd --help
    snapshots: [--snapshot-count=10, --snapshot-count=100]
    commits: [--backend-batch-limit=2, --backend-batch-interval=2s]
  variants:
    3.5.2: {environment: {ETCD_RELEASE: 3.5.2}}
    3.5.5: {environment: {ETCD_RELEASE: 3.5.5}}
    3.7.3: {environment: {ETCD_RELEASE: 3.7.3}}

services:
  n1:
    image: raftlab-gallery/etcd:${ETCD_RELEASE:-3.7.3}
    expose: ["2379"]
    command: [--data-dir=/data/etcd, "--listen-client-urls=http://0.0.0.0:2379", "--advertise-client-urls=http://n1:2379"]
    volumes: ["n1:/data"]

volumes: {n1: {}}
