version: "2.4"

x-raftlab:
  about: PostgreSQL 15, one of two standbys confirms each commit; no failover
  prepare: go build -o bin/client .
  client: bin/client
  nodes: n1,n2,n3
  port: 5432
  functions: get,put,delete,cas,status
  no-failover: "true"
  variants:
    serializable: &transactions
      about: transactions at the level SERIALIZABLE
      workload: transactions
      functions: txn,status
      level: serializable
      keys: 1 # all clients use the same five lists
      clients: 8
      rate: 200
      leader-within: 60s # on a busy machine, new connections take seconds
      served-within: 90s
      environment: {ISOLATION: serializable}
    repeatable-read:
      <<: *transactions
      about: transactions at the level REPEATABLE READ, which is snapshot isolation
      level: snapshot-isolation
      environment: {ISOLATION: repeatable read}
    read-committed:
      <<: *transactions
      about: transactions at the level READ COMMITTED
      level: read-committed
      environment: {ISOLATION: read committed}
    standby:
      <<: *transactions
      about: as postgres:repeatable-read, but each node executes transactions that only read
      level: snapshot-isolation
      environment: {ISOLATION: repeatable read, READS: standby}

x-node: &node
  build: .
  environment:
    SETTINGS: ${SETTINGS:-synchronous_standby_names = 'ANY 1 (n2, n3)'}

services:
  n1:
    <<: *node
    hostname: n1
    networks: {default: {ipv4_address: 10.213.2.11}}
  n2:
    <<: *node
    hostname: n2
    networks: {default: {ipv4_address: 10.213.2.12}}
  n3:
    <<: *node
    hostname: n3
    networks: {default: {ipv4_address: 10.213.2.13}}

# Without fixed addresses, Docker could give the address of a stopped node to another node, and clients would reach the wrong node.
networks:
  default:
    ipam: {config: [{subnet: 10.213.2.0/24}]}
