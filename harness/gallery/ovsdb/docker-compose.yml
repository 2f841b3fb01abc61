version: "2.4"

x-raftlab:
  about: "OVSDB 3.1, the database of Open vSwitch and OVN: reads at the leader"
  prepare: go build -o bin/client .
  client: bin/client
  nodes: n1,n2,n3
  port: 6641
  functions: get,put,delete,cas,status
  variants:
    confirmed:
      about: any node executes reads, and each read also writes
      environment: {CONFIRM: "true"}

x-node: &node
  build: .
  expose: ["6641", "6645"]
  environment:
    FIRST: tcp:10.213.9.11:6644
    ELECTION_TIMER: ${ELECTION_TIMER:-1000} # milliseconds; 1000 is the default of OVSDB

services:
  n1:
    <<: *node
    hostname: n1
    networks: {default: {ipv4_address: 10.213.9.11}}
  n2:
    <<: *node
    hostname: n2
    networks: {default: {ipv4_address: 10.213.9.12}}
  n3:
    <<: *node
    hostname: n3
    networks: {default: {ipv4_address: 10.213.9.13}}

# A server has a fixed address in the cluster.
networks:
  default:
    ipam: {config: [{subnet: 10.213.9.0/24}]}
