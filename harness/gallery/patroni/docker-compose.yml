version: "2.4"

x-raftlab:
  about: PostgreSQL 15 with failover by Patroni 3.0.2 (synchronous_mode), and etcd on the same nodes
  prepare: go build -o bin/client ../postgres
  client: bin/client
  nodes: n1,n2,n3
  port: 5432
  functions: get,put,delete,cas,status
  election: 35s          # the lock of the primary expires after ttl seconds, and a standby notices this some seconds later
  recovery: 15s
  variants:
    v2:
      about: as patroni, but Patroni uses version 2 of etcd's protocol
      environment: {PROTOCOL: etcd}
    trixie:
      about: as patroni, with Patroni 4.0 of Debian 13
      environment: {SUITE: trixie}

x-node: &node
  build: {context: ., args: {SUITE: "${SUITE:-bookworm}"}}
  image: raftlab-gallery/patroni:${SUITE:-bookworm}
  environment:
    PROTOCOL: ${PROTOCOL:-etcd3}
    # Two thirds of the defaults, for a faster failover. The documentation allows no shorter ttl.
    SETTINGS: "ttl: 20, loop_wait: 6, retry_timeout: 7, synchronous_mode: true"
  # The faults wait for the first synchronous standby. Without one, Patroni promotes no node ("Synchronous mode" in its documentation).
  healthcheck:
    test:
      - CMD
      - bash
      - -c
      - |
        [ -e /data/formed ] && exit
        exec 3<>/dev/tcp/127.0.0.1/8008
        printf 'GET /cluster HTTP/1.0\r\n\r\n' >&3
        grep -q sync_standby <&3 && touch /data/formed
    interval: 2s
    retries: 60

services:
  n1:
    <<: *node
    hostname: n1
    networks: {default: {ipv4_address: 10.213.8.11}}
  n2:
    <<: *node
    hostname: n2
    networks: {default: {ipv4_address: 10.213.8.12}}
  n3:
    <<: *node
    hostname: n3
    networks: {default: {ipv4_address: 10.213.8.13}}

# Without fixed addresses, Docker could give the address of a stopped node to another node, and clients would reach the wrong node.
networks:
  default:
    ipam: {config: [{subnet: 10.213.8.0/24}]}
