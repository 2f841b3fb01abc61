# Redis Cluster may lose a write that only the master has. So each master has exactly one replica, and the client confirms an
# operation only after WAITAOF has reported it on both disks.
version: "2.4"

x-raftlab:
  about: Redis Cluster 8.0.2 with three masters, which each have a replica; clients wait for both with WAITAOF
  prepare: go build -o bin/client .
  client: bin/client
  nodes: n1,n2,n3,n4,n5,n6
  port: 6379
  functions: get,peek,put,delete,cas,append,add,read,enqueue,dequeue,generate,txn,change,change-many,watch,grant,refresh,exists,acquire,release,renew
  client-commands: failover,force-failover,reshard,save,rewrite,reconnect,publish,inspect,remove,add,member
  # The log has no checksums, a server with appendfsync always exits if it cannot write, and keys expire by the wall clock.
  not-promised: damaged-files,disk-errors,clocks
  election: 4s
  # A shard serves this client only while both of its nodes work, so the cluster must serve only after the faults.
  leader-within: 5m
  served-within: 5m
  converge-within: 90s
  alternatives: # from redis.conf
    rewrites: [--auto-aof-rewrite-min-size 16kb, --aof-use-rdb-preamble no --aof-timestamp-enabled yes]
    snapshots: [--save 2 50]
    backlog: [--repl-backlog-size 16kb, --repl-backlog-size 16kb --repl-timeout 5 --repl-ping-replica-period 1]
    full-sync: [--repl-diskless-sync no, --repl-diskless-load swapdb, --repl-diskless-load on-empty-db, --repl-diskless-sync-delay 2]
    buffers: [--replica-full-sync-buffer-limit 16kb, --cluster-link-sendbuf-limit 1mb]
    freeing: [--lazyfree-lazy-expire yes --lazyfree-lazy-server-del yes --lazyfree-lazy-user-del yes --replica-lazy-flush yes]
    encodings: [--list-max-listpack-size 4 --list-compress-depth 1 --set-max-listpack-entries 4 --stream-node-max-entries 4]
    coverage: [--cluster-require-full-coverage no, --cluster-allow-reads-when-down yes]
    elections: [--cluster-node-timeout 1000, --cluster-replica-no-failover yes]

x-node: &node
  build: .
  image: raftlab-gallery/blind-redis-cluster
  entrypoint: [/start]
  environment:
    SUBNET: 10.213.41
  healthcheck:
    test: redis-cli cluster info | grep -q cluster_state:ok && redis-cli info replication | grep -qE 'master_link_status:up|state=online'
    interval: 2s
    retries: 30

services:
  n1:
    <<: *node
    hostname: n1
    networks: {default: {ipv4_address: 10.213.41.11}}
  n2:
    <<: *node
    hostname: n2
    networks: {default: {ipv4_address: 10.213.41.12}}
  n3:
    <<: *node
    hostname: n3
    networks: {default: {ipv4_address: 10.213.41.13}}
  n4:
    <<: *node
    hostname: n4
    networks: {default: {ipv4_address: 10.213.41.14}}
  n5:
    <<: *node
    hostname: n5
    networks: {default: {ipv4_address: 10.213.41.15}}
  n6:
    <<: *node
    hostname: n6
    networks: {default: {ipv4_address: 10.213.41.16}}

# The nodes know each other by their IP addresses, so a node needs the same address after a restart.
networks:
  default:
    ipam: {config: [{subnet: 10.213.41.0/24}]}
