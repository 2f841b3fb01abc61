# New, empty nodes for the faults add, remove and replace: raftlab hunt -f docker-compose.yml -f spares.yml
x-spare: &spare
  build: .
  entrypoint: [/server, -members, "${MEMBERS:-n1,n2,n3}"] # a node that is no member waits for a leader
  expose: [8000]
  volumes: [/data]
  profiles: [raftlab-spare]

services:
  s1: {<<: *spare, command: [-id, s1]}
  s2: {<<: *spare, command: [-id, s2]}
  s3: {<<: *spare, command: [-id, s3]}
  s4: {<<: *spare, command: [-id, s4]}
