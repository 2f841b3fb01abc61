module raftlab/node/bench/core

go 1.27.0

require (
	go.etcd.io/raft/v3 v3.7.0
	raftlab v0.0.0
)

require google.golang.org/protobuf v1.36.12 // indirect

replace raftlab => ../../..
