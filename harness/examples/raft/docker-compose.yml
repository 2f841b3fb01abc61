x-node: &node
  build: .
  entrypoint: [/server, -members, "${MEMBERS:-n1,n2,n3}"]
  expose: [8000]

services:
  n1: {<<: *node, command: [-id, n1], volumes: ["n1:/data"]}
  n2: {<<: *node, command: [-id, n2], volumes: ["n2:/data"]}
  n3: {<<: *node, command: [-id, n3], volumes: ["n3:/data"]}
  n4: {<<: *node, command: [-id, n4], volumes: ["n4:/data"], profiles: [four, five]}
  n5: {<<: *node, command: [-id, n5], volumes: ["n5:/data"], profiles: [five]}

volumes: {n1: {}, n2: {}, n3: {}, n4: {}, n5: {}}

x-raftlab:
  about: "a small store on its own Raft, with a switch for each classic bug"
  prepare: CGO_ENABLED=0 GOOS=linux go build -o bin/server ./server && go build -o bin/client ./client
  client: bin/client
  go: ./server
  go-client: ./client
  nodes: n*
  port: 8000
  functions: get,put,delete,cas,status
  client-commands: add,remove,member
  not-promised: damaged-files # a flipped bit looks like a torn tail
  exits: input/output error|no space left on device # a node stops at an error of its disk
  variants:
    four: {profile: four, environment: {MEMBERS: "n1,n2,n3,n4"}}
    five: {profile: five, environment: {MEMBERS: "n1,n2,n3,n4,n5"}}
