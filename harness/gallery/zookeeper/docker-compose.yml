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
    purge: java $$JVMFLAGS -cp /usr/share/java/zookeeper.jar org.apache.zookeeper.server.PurgeTxnLog $${ZOO_dataLogDir:-/data} /data -n 3
  election: 12s          # followers notice an isolated leader after syncLimit × tickTime, which is 10 seconds
  alternatives: # from "Advanced Configuration" in the Administrator's Guide; forceSnapshotSync is from LearnerHandler.java
    snapshots: # each snapshot begins a new log file, by default of 64 MB
      - -Dzookeeper.snapCount=20 -Dzookeeper.preAllocSize=1024
      - -Dzookeeper.snapCount=200 -Dzookeeper.preAllocSize=1024
    catch-up: [-Dzookeeper.forceSnapshotSync=true]
    files: [-Dzookeeper.preAllocSize=16 -Dzookeeper.txnLogSizeLimitInKb=64]
    batches: [-Dzookeeper.maxBatchSize=1, -Dzookeeper.flushDelay=20]
  variants:
    sync:
      about: a sync before each read
      environment: {SYNC: "yes"}
    3.8.0: &recipes
      about: ZooKeeper 3.8.0 with the recipes, and a write before each read
      environment: &settings
        SUITE: bookworm
        ZOOKEEPER_VERSION: 3.8.0-11+deb12u2
        RECIPES: "yes"
        JARS: /usr/share/java/slf4j-simple.jar:/usr/share/java/netty-codec.jar # for logs, and for the server with Netty
        TICK: "500"      # a session lasts at least two ticks, and a lock of the lab one second
        JVMFLAGS: >-
          -Xmx512m -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -XX:-UsePerfData -Dorg.slf4j.simpleLogger.showDateTime=true
          -Dzookeeper.admin.enableServer=false -Dzookeeper.snapCount=1000 -Dznode.container.checkIntervalMs=1000
      functions: get,peek,put,delete,cas,append,add,read,transfer,enqueue,dequeue,generate,change,change-many,watch,grant,refresh,exists,acquire,release,renew,fenced-write,status
      election: 6s
      not-promised: damaged-files # "Troubleshooting": the administrator must delete the files
      alternatives:
        catch-up: [-Dzookeeper.forceSnapshotSync=true, -Dzookeeper.commitLogCount=20]
        compression: [-Dzookeeper.snapshot.compression.method=gz]
        directories: [ZOO_dataLogDir=/data/log]
        sessions: [ZOO_localSessionsEnabled=true ZOO_localSessionsUpgradingEnabled=true]
        watches: [-Dzookeeper.watchManagerName=org.apache.zookeeper.server.watch.WatchManagerOptimized]
        requests: [-Dzookeeper.globalOutstandingLimit=10, -Dzookeeper.commitProcessor.maxCommitBatchSize=10]
        links:
          - -Dzookeeper.learner.asyncSending=true
          - -Dzookeeper.learner.closeSocketAsync=true -Dzookeeper.leader.closeSocketAsync=true
        server: [-Dzookeeper.serverCnxnFactory=org.apache.zookeeper.server.NettyServerCnxnFactory]
    3.9.3:
      <<: *recipes
      about: ZooKeeper 3.9.3 with the recipes, and a write before each read
      environment: {<<: *settings, SUITE: trixie, ZOOKEEPER_VERSION: 3.9.3-1+deb13u1}

x-node: &node
  build: {context: ., args: {SUITE: "${SUITE:-bookworm}", VERSION: "${ZOOKEEPER_VERSION:-3.8.*}"}}
  image: raftlab-gallery/zookeeper:${SUITE:-latest}
  environment:
    TICK: ${TICK:-2000}
    JVMFLAGS: ${JVMFLAGS:-}
    JARS: ${JARS:-}
    ZOO_maxClientCnxns: "0" # all clients have one address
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
