version: "2.4"

x-raftlab:
  about: "one node of etcd with default settings; the variable ETCD_RELEASE selects the release"
  prepare: ../etcd/prepare
  client: ./../etcd/bin/client
  nodes: n1
  port: 2379
  functions: get,put,delete,cas,change,change-many,watch,grant,refresh,exists,acquire,release,renew,fenced-write,status
  client-commands: compact,defragment,snapshot

services:
  n1:
    image: raftlab-gallery/etcd:${ETCD_RELEASE:-3.7.3}
    expose: ["2379"]
    command: [--data-dir=/data/etcd, "--listen-client-urls=http://0.0.0.0:2379", "--advertise-client-urls=http://n1:2379"]
    volumes: ["n1:/data"]

volumes: {n1: {}}
