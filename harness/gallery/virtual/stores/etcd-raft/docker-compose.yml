x-raftlab:
  about: "a small key-value store on etcd's Raft library 3.7.0, with UDP and goleveldb"
  backend: virtual
  client: client
  go: .
  go-client: ../../../known/hraft
  nodes: n1,n2,n3
  port: 8000
  functions: get,put,delete,cas,status

x-node: &node
  image: raftlab-gallery/etcd-raft
  entrypoint: [/server, -data, /data, -nodes, "n1,n2,n3"]

services:
  n1: {<<: *node, command: [-self, n1], volumes: ["n1:/data"]}
  n2: {<<: *node, command: [-self, n2], volumes: ["n2:/data"]}
  n3: {<<: *node, command: [-self, n3], volumes: ["n3:/data"]}

volumes: {n1: {}, n2: {}, n3: {}}
