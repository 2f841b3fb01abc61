x-raftlab:
  about: "a small key-value store on Dragonboat 4 of December 2022, with Pebble"
  backend: virtual
  client: client
  go: .
  go-client: ../../../known/hraft
  nodes: n1,n2,n3
  port: 8000
  functions: get,put,delete,cas,status
  client-commands: snapshot,transfer,add,remove,member # a new node begins as a learner, but Dragonboat demotes no voter
  not-promised: leave # a removed replica cannot return (RequestDeleteReplica)
  variants:
    gossip: {environment: {GOSSIP: "true"}}

x-node: &node
  image: raftlab-gallery/dragonboat
  entrypoint: [/server, -data, /data, -nodes, "n1,n2,n3", -spares, "s1,s2,s3,s4,s5,s6", "-gossip=${GOSSIP:-false}"]

services:
  n1: {<<: *node, command: [-self, n1], volumes: ["n1:/data"]}
  n2: {<<: *node, command: [-self, n2], volumes: ["n2:/data"]}
  n3: {<<: *node, command: [-self, n3], volumes: ["n3:/data"]}
  s1: {<<: *node, command: [-self, s1], volumes: ["s1:/data"], profiles: [raftlab-spare]}
  s2: {<<: *node, command: [-self, s2], volumes: ["s2:/data"], profiles: [raftlab-spare]}
  s3: {<<: *node, command: [-self, s3], volumes: ["s3:/data"], profiles: [raftlab-spare]}
  s4: {<<: *node, command: [-self, s4], volumes: ["s4:/data"], profiles: [raftlab-spare]}
  s5: {<<: *node, command: [-self, s5], volumes: ["s5:/data"], profiles: [raftlab-spare]}
  s6: {<<: *node, command: [-self, s6], volumes: ["s6:/data"], profiles: [raftlab-spare]}

volumes: {n1: {}, n2: {}, n3: {}, s1: {}, s2: {}, s3: {}, s4: {}, s5: {}, s6: {}}
