version: "2.4"

x-raftlab:
  about: MariaDB 10.11 with Galera 4
  prepare: go build -o bin/client .
  client: bin/client
  nodes: n1,n2,n3
  port: 3306
  functions: get,put,delete,cas
  recovery: 20s # after a crash, a node recovers its position, starts again, and fetches what it lacks
  variants:
    sync:
      about: each statement first waits until the node has applied all earlier writes
      environment: {SETTINGS: wsrep_sync_wait = 15}
    recommended: # https://mariadb.com/kb/en/configuring-mariadb-galera-cluster/ calls this "a safer, recommended option"
      about: as galera:sync, but a commit does not wait for the disk (innodb_flush_log_at_trx_commit = 0)
      environment: {SETTINGS: 'wsrep_sync_wait = 15\ninnodb_flush_log_at_trx_commit = 0'}
    repeatable-read:
      about: transactions at the level REPEATABLE READ, the default
      workload: transactions
      functions: txn
      level: snapshot-isolation
      keys: 1 # all clients use the same five lists
      clients: 8
      rate: 200

x-node: &node
  build: .
  image: raftlab-gallery/galera
  environment:
    SETTINGS: ${SETTINGS:-}

services:
  n1:
    <<: *node
    hostname: n1
    networks: {default: {ipv4_address: 10.213.6.11}}
  n2:
    <<: *node
    hostname: n2
    networks: {default: {ipv4_address: 10.213.6.12}}
  n3:
    <<: *node
    hostname: n3
    networks: {default: {ipv4_address: 10.213.6.13}}

# Without fixed addresses, Docker could give the address of a stopped node to another node, and clients would reach the wrong node.
networks:
  default:
    ipam: {config: [{subnet: 10.213.6.0/24}]}
