module raftlab/chaos/internal/run/testdata/asserting

go 1.27.0

require (
	github.com/antithesishq/antithesis-sdk-go v0.9.0
	go.etcd.io/gofail v0.2.0
)
