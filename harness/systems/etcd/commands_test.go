package etcd

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"testing"
	"time"

	"raftlab/harness"
	"raftlab/harness/systems/program"
	"raftlab/internal/harness/kvdtest"
	"raftlab/internal/harness/polling"
	"raftlab/internal/testenv"
	"raftlab/linearizability"
)

func TestTheAdapterAndTheExampleClientExecuteEveryCommand(t *testing.T) {
	s, c := start(t, Options{})
	_, err := exec.LookPath("python3")
	testenv.Require(t, err)
	declared := &program.Commands{System: s, OfClient: append(s.Commands(), "transfer")}
	example, err := program.New(declared, program.Options{Command: []string{"../../examples/clients/etcd.py"}})
	if err != nil {
		t.Fatal(err)
	}
	defer example.Close()
	ctx := kvdtest.Deadline(t, 3*time.Minute)
	put := func() {
		for client := dial(t, s, c, "n1"); ctx.Err() == nil; {
			if client.Do(ctx, linearizability.Operation{Kind: linearizability.Put, Key: "k", Value: "v"}).Outcome == linearizability.OK {
				return
			}
		}
	}
	for _, system := range []interface {
		harness.Commander
		harness.Administrator
	}{s, example} {
		put()
		for _, name := range system.Commands() {
			if err := system.RunCommand(ctx, c, "n1", name); err != nil {
				t.Errorf("%T: %s: %v", system, name, err)
			}
		}
		leader, _, _ := polling.AwaitLeader(ctx, c, s)
		err := system.Perform(ctx, c, harness.TransferTask, leader, other(c, leader))
		if now, _, _ := polling.AwaitLeader(ctx, c, s); err != nil || now == leader {
			t.Errorf("%T: %s leads after the transfer from %s, which returned %v", system, now, leader, err)
		}
	}
	put()
	endpoint, _ := c.Endpoint(ctx, "n1")
	if log, err := s.ReadLog(ctx, endpoint); err != nil || log.From <= 2 || len(log.Entries) == 0 {
		t.Errorf("after a compaction, ReadLog returned %+v, %v; want only the last writes", log, err)
	}
}

func TestWithoutARouteForHashKVTheHashDependsOnTheRevisionOfEachKey(t *testing.T) {
	s := New(Options{})
	defer s.Close()
	var hashes []string
	for _, revision := range []int{2, 2, 3} {
		mux := http.NewServeMux()
		mux.HandleFunc("/v3/kv/range", func(w http.ResponseWriter, _ *http.Request) {
			fmt.Fprintf(w, `{"header":{"member_id":"%d","revision":"3"},"kvs":[{"key":"aw==","value":"dg==","mod_revision":"%d"}]}`, len(hashes), revision)
		})
		server := httptest.NewServer(mux)
		defer server.Close()
		hash, err := s.hash(t.Context(), server.Listener.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		hashes = append(hashes, hash)
	}
	if hashes[0] != hashes[1] || hashes[0] == hashes[2] {
		t.Errorf("the hashes are %q, want two equal ones and another", hashes)
	}
}
