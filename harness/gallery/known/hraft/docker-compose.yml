version: "2.4"

x-raftlab:
  about: "a small key-value store on hashicorp/raft 1.7.3 with default settings"
  prepare: ./prepare
  client: bin/client
  nodes: n1,n2,n3
  port: 8000
  functions: get,put,delete,cas,status
  client-commands: snapshot,transfer

services:
  n1: {image: raftlab-gallery/hraft, command: [-self, "n1:8000"], volumes: ["n1:/data"]}
  n2: {image: raftlab-gallery/hraft, command: [-self, "n2:8000"], volumes: ["n2:/data"]}
  n3: {image: raftlab-gallery/hraft, command: [-self, "n3:8000"], volumes: ["n3:/data"]}

volumes: {n1: {}, n2: {}, n3: {}}
