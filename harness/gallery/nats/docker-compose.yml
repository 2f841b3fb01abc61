version: "2.4"

x-raftlab:
  about: "NATS JetStream 2.15.3: a key-value bucket with three replicas"
  prepare: ./prepare
  client: bin/client
  go: github.com/nats-io/nats-server/v2@v${NATS_RELEASE:-2.15.3}
  go-client: .
  nodes: n1,n2,n3
  port: 4222
  functions: get,peek,put,delete,cas,change,watch,status
  election: 9s           # so that faults last longer than an election
  leader-within: 60s     # after a long partition, TCP waits up to 30 seconds before it sends again
  served-within: 90s
  client-commands: backup,edit,consumer,reload,meta-step-down,transfer,remove,add,member
  alternatives: # no setting makes snapshots frequent; the fault leave makes a server catch up from one
    catch-up: [CATCH_UP=1KB, CATCH_UP=64KB]
    history: [HISTORY=3, HISTORY=64]
    compression: [COMPRESS=true]
  variants:
    confirmed:
      about: each get proves with a conditional write that its value is the latest
      functions: get,peek,put,cas,change,watch,status
      environment: {CONFIRM: "true"}
    sync:
      about: as nats:confirmed, with an fsync before each answer (sync_interval always)
      functions: get,peek,put,cas,change,watch,status
      environment: {CONFIRM: "true", SYNC: always}
    2.10.22:
      about: as nats:confirmed, with release 2.10.22
      functions: get,peek,put,cas,change,watch,status
      environment: {CONFIRM: "true", NATS_RELEASE: 2.10.22}
    2.10.23:
      about: as nats:confirmed, with release 2.10.23
      functions: get,peek,put,cas,change,watch,status
      environment: {CONFIRM: "true", NATS_RELEASE: 2.10.23}
    2.12.1:
      about: as nats:confirmed, with release 2.12.1
      functions: get,peek,put,cas,change,watch,status
      environment: {CONFIRM: "true", NATS_RELEASE: 2.12.1}

x-node: &node
  image: raftlab-gallery/nats-server:${NATS_RELEASE:-2.15.3}
  expose: ["4222", "8222"]
  environment: ["SYNC=${SYNC:-2m}", CATCH_UP=64MB]

services:
  n1:
    <<: *node
    hostname: n1
    command: [-c, /nats.conf]
    volumes: ["n1:/data", "./nats.conf:/nats.conf:ro"]
  n2:
    <<: *node
    hostname: n2
    command: [-c, /nats.conf]
    volumes: ["n2:/data", "./nats.conf:/nats.conf:ro"]
  n3:
    <<: *node
    hostname: n3
    command: [-c, /nats.conf]
    volumes: ["n3:/data", "./nats.conf:/nats.conf:ro"]

volumes: {n1: {}, n2: {}, n3: {}}
