version: "2.4"

x-raftlab:
  about: "a small key-value store on hashicorp/raft 1.8.0 with default timeouts"
  prepare: ./prepare
  client: bin/client
  go: ./server
  go-client: .
  nodes: n1,n2,n3
  port: 8000
  functions: get,put,delete,cas,status
  client-commands: snapshot,transfer,add,remove,member,learner
  not-promised: damaged-files # bbolt has checksums only in its two meta pages
  alternatives: # fields of raft.Config
    snapshots: [-trailing-logs=10, -trailing-logs=10 -snapshot-threshold=20 -snapshot-interval=500ms]
    batches: [-max-append-entries=16] # with fewer, a follower with a slow disk cannot keep up with the clients
  variants:
    snapshots: # by default, the log keeps 10,240 entries, so that no follower of a short run needs a snapshot
      environment: {HRAFT_FLAGS: -trailing-logs=10 -snapshot-threshold=100 -snapshot-interval=250ms}

x-node: &node
  image: raftlab-gallery/hraft
  entrypoint: >-
    /server -data /data ${HRAFT_FLAGS:-}
    -nodes n1:8000=n1:7000,n2:8000=n2:7000,n3:8000=n3:7000
    -spares s1:8000=s1:7000,s2:8000=s2:7000,s3:8000=s3:7000

services:
  n1: {<<: *node, command: [-self, "n1:8000"], volumes: ["n1:/data"]}
  n2: {<<: *node, command: [-self, "n2:8000"], volumes: ["n2:/data"]}
  n3: {<<: *node, command: [-self, "n3:8000"], volumes: ["n3:/data"]}
  s1: {<<: *node, command: [-self, "s1:8000"], volumes: ["s1:/data"], profiles: [raftlab-spare]}
  s2: {<<: *node, command: [-self, "s2:8000"], volumes: ["s2:/data"], profiles: [raftlab-spare]}
  s3: {<<: *node, command: [-self, "s3:8000"], volumes: ["s3:/data"], profiles: [raftlab-spare]}

volumes: {n1: {}, n2: {}, n3: {}, s1: {}, s2: {}, s3: {}}
