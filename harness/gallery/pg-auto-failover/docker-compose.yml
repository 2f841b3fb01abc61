version: "2.4"

x-raftlab:
  about: PostgreSQL 15 with failover by pg_auto_failover 2.0; one of two standbys confirms each commit
  prepare: go build -o bin/client ../postgres
  client: bin/client
  nodes: n1,n2,n3
  port: 5432
  functions: get,put,delete,cas,status
  election: 30s          # the monitor notices after some seconds that the primary is isolated, and then waits until it has stopped
  recovery: 15s

x-node: &node
  build: .

services:
  monitor:
    <<: *node
    hostname: monitor
    networks: {default: {ipv4_address: 10.213.10.10}}
  n1:
    <<: *node
    hostname: n1
    networks: {default: {ipv4_address: 10.213.10.11}}
  n2:
    <<: *node
    hostname: n2
    networks: {default: {ipv4_address: 10.213.10.12}}
  n3:
    <<: *node
    hostname: n3
    networks: {default: {ipv4_address: 10.213.10.13}}

# Without fixed addresses, Docker could give the address of a stopped node to another node, and clients would reach the wrong node.
networks:
  default:
    ipam: {config: [{subnet: 10.213.10.0/24}]}
