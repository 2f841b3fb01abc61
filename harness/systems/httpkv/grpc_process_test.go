package httpkv_test

import (
	"os"
	"testing"
	"time"

	"raftlab/harness"
	"raftlab/harness/cluster/process"
	"raftlab/internal/harness/grpc/grpctest"
	"raftlab/internal/testenv"
)

// The node is this test again, in a process of its own.
func TestGRPCReachesALocalProcess(t *testing.T) {
	if address := os.Getenv("GRPC_NODE"); address != "" {
		p := describedGRPC(t)
		grpctest.Server{Proto: p.lines["proto"][0], Address: address, Handle: p.node(true)}.Start(t)
		select {}
	}
	testenv.Long(t)
	testenv.Linux(t)

	store := describedGRPC(t).system()
	store.Binary = os.Args[0]
	store.Args = []string{"-test.run=^" + t.Name() + "$"}
	store.Env = []string{"GRPC_NODE={listen}", "TMPDIR={data}"}
	run, err := harness.CreateRunDir(t.TempDir(), "grpc", 1, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	c, err := process.Backend{}.Start(t.Context(), store, 1, run)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close(t.Context())

	if _, err := store.Try(t.Context(), c); err != nil {
		t.Error(err)
	}
}
