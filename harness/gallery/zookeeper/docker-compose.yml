version: "2.4"

x-raftlab:
  about: ZooKeeper 3.8
  prepare: go build -o bin/client .
  client: bin/client
  nodes: n1,n2,n3
  port: 2181
  functions: get,peek,put,cas,status
  client-commands: inspect,reset,remove,add,member
  commands:
    purge: [java, -cp, /usr/share/java/zookeeper.jar, org.apache.zookeeper.server.PurgeTxnLog, /data, -n, "3"]
  election: 12s          # followers notice an isolated leader after syncLimit × tickTime, which is 10 seconds
  alternatives: # from "Advanced Configuration" in the Administrator's Guide; forceSnapshotSync is from LearnerHandler.java
    snapshots: [-Dzookeeper.snapCount=20, -Dzookeeper.snapCount=200]
    catch-up: [-Dzookeeper.forceSnapshotSync=true]
    files: [-Dzookeeper.preAllocSize=16 -Dzookeeper.txnLogSizeLimitInKb=64]
    batches: [-Dzookeeper.maxBatchSize=1, -Dzookeeper.flushDelay=20]
  variants:
    sync:
      about: a sync before each read
      environment: {SYNC: "yes"}

x-node: &node
  build: .
  image: raftlab-gallery/zookeeper
  entrypoint: [/start]

services:
  n1:
    <<: *node
    hostname: n1
    networks: {default: {ipv4_address: 10.213.3.11}}
  n2:
    <<: *node
    hostname: n2
    networks: {default: {ipv4_address: 10.213.3.12}}
  n3:
    <<: *node
    hostname: n3
    networks: {default: {ipv4_address: 10.213.3.13}}

# Without fixed addresses, Docker could give the address of a stopped node to another node, and clients would reach the wrong node.
networks:
  default:
    ipam: {config: [{subnet: 10.213.3.0/24}]}
