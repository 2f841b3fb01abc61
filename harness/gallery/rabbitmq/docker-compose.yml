version: "2.4"

x-raftlab:
  about: RabbitMQ 3.10, quorum queues
  prepare: go build -o bin/client .
  client: bin/client
  nodes: n1,n2,n3
  port: 5672
  workload: queue
  recovery: 40s          # from the start of a node until it is ready, on a busy machine
  variants:
    4.0.5:
      about: RabbitMQ 4.0.5, quorum queues with exchanges, dead letters, consumers and acknowledgements
      environment: {SUITE: trixie, RABBITMQ_VERSION: 4.0.5-6+deb13u2, TUNE: "yes", ACKNOWLEDGE: "yes"}
      functions: enqueue,dequeue # no status, because each queue has its own leader
      model: at-least-once-queue
      client-commands: rebalance,policy,definitions,scratch,remove,add,member
      not-promised: damaged-files,disk-errors
      clients: 9
      rate: 60
      operation-timeout: 3s
      election: 10s      # net_ticktime and a quarter
      leader-within: 60s
      served-within: 120s
      converge-within: 120s
      alternatives:
        metadata: [KHEPRI=yes, PARTITIONS=autoheal]
        tick: [TICK=20]
        leaders: [LOCATOR=client-local]
        log: [WAL_BYTES=32768 SEGMENT_ENTRIES=16, WAL_BYTES=536870912 SEGMENT_ENTRIES=4096]
        snapshots: [CHUNK_BYTES=256]
        prefetch: [PREFETCH=1, PREFETCH=100]

x-node: &node
  build: {context: ., args: {SUITE: "${SUITE:-bookworm}", VERSION: "${RABBITMQ_VERSION:-3.10.*}"}}
  image: raftlab-gallery/rabbitmq:${SUITE:-latest}
  expose: ["5672", "15672"]
  environment:
    TUNE: ${TUNE:-}
    SETTINGS: ${SETTINGS:-}

services:
  n1:
    <<: *node
    hostname: n1
    networks: {default: {ipv4_address: 10.213.5.11}}
  n2:
    <<: *node
    hostname: n2
    networks: {default: {ipv4_address: 10.213.5.12}}
  n3:
    <<: *node
    hostname: n3
    networks: {default: {ipv4_address: 10.213.5.13}}

# Without fixed addresses, Docker could give the address of a stopped node to another node, and clients would reach the wrong node.
networks:
  default:
    ipam: {config: [{subnet: 10.213.5.0/24}]}
