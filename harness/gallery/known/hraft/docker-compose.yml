version: "2.4"

x-raftlab:
  about: "a small key-value store on hashicorp/raft 1.7.3 with default settings"
  prepare: ./prepare
  client: bin/client
  go: ./server
  go-client: .
  nodes: n1,n2,n3
  port: 8000
  functions: get,put,delete,cas,status
  client-commands: snapshot,transfer
  not-promised: damaged-files # bbolt has checksums only in its two meta pages
  alternatives: # fields of raft.Config
    snapshots: [-trailing-logs=10, -trailing-logs=10 -snapshot-threshold=20 -snapshot-interval=500ms]
    batches: [-max-append-entries=16] # with fewer, a follower with a slow disk cannot keep up with the clients

x-node: &node
  image: raftlab-gallery/hraft
  entrypoint: [/server, -data, /data, -nodes, "n1:8000=n1:7000,n2:8000=n2:7000,n3:8000=n3:7000"]

services:
  n1: {<<: *node, command: [-self, "n1:8000"], volumes: ["n1:/data"]}
  n2: {<<: *node, command: [-self, "n2:8000"], volumes: ["n2:/data"]}
  n3: {<<: *node, command: [-self, "n3:8000"], volumes: ["n3:/data"]}

volumes: {n1: {}, n2: {}, n3: {}}
