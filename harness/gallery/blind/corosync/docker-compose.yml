# Three nodes of Corosync, each with an application that uses its process groups and its quorum: see corosync_overview(7).
version: "2.4"

x-raftlab:
  about: Corosync 3.1.2, with sets that a closed process group replicates
  prepare: go build -o bin/client .
  client: bin/client
  nodes: n1,n2,n3
  port: 7000
  functions: add,read,status
  workload: sets
  model: eventual-set    # CPG_TYPE_SAFE is not implemented; member.py checks the order of the messages
  election: 10s          # the timeouts token and consensus are together 8 seconds with TOKEN=3000
  recovery: 10s
  terms-max: 10000       # each change of the members makes a new ring, and a term is at least 40 higher than the last
  not-promised: damaged-files,disk-errors # almost all data is that of the application
  client-commands: rejoin
  commands:
    inspect: corosync-cfgtool -s && corosync-cfgtool -n && corosync-quorumtool -l && corosync-cpgtool && corosync-cmapctl
    statistics: corosync-cmapctl -m stats && corosync-cmapctl -C all
    keys: corosync-cmapctl -s lab.key str value && corosync-cmapctl -g lab.key && corosync-cmapctl -d lab.key
    votes: corosync-quorumtool -e 3
    logs: corosync-cfgtool -L && corosync-cmapctl -s runtime.blackbox.dump_flight_data str yes
    reload: corosync-cfgtool -R
    links: /configure 2 && corosync-cfgtool -R && sleep 1 && /configure 1 && corosync-cfgtool -R && /configure && corosync-cfgtool -R
  alternatives: # from corosync.conf(5); only knet has encryption, compression and several links
    transport:
      - TRANSPORT=udpu
      - CIPHER=aes256 HASH=sha256
      - CIPHER=aes128 HASH=sha1 CRYPTO_MODEL=openssl
      - COMPRESSION=zlib
      - LINKS=2
      - LINKS=2 LINK_MODE=active
      - LINKS=2 LINK_MODE=rr
    token: [TOKEN=3000]
    flow: [WINDOW=5 MESSAGES=2, WINDOW=150 MESSAGES=50]
    receive: [FAIL_RECV=50]
    ipc: [IPC=socket]

x-node: &node
  build: .
  image: raftlab-gallery/corosync:3.1.2
  healthcheck: {test: [CMD, corosync-quorumtool, -s], interval: 1s, retries: 60}
  shm_size: 256m
  ulimits: {memlock: -1}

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

# The nodes know each other by their IP addresses.
networks:
  default:
    ipam: {config: [{subnet: 10.213.41.0/24}]}
