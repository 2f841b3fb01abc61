package raftkv

import (
	"context"
	"fmt"
	"testing"
	"time"

	"raftlab/harness"
	"raftlab/harness/cluster/process"
	"raftlab/harness/workload"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/kvdtest"
	"raftlab/internal/harness/polling"
	"raftlab/internal/testenv"
	"raftlab/linearizability"
)

// The test runs the adapter with three real nodes. A follower must execute operations of all types. While this follower is
// isolated, it must acknowledge no operation. Afterwards, all nodes must reach the same state.
func TestAdapterAgainstTheRealNode(t *testing.T) {
	testenv.Long(t)
	testenv.Linux(t)
	binary, err := kvdtest.Build(t.TempDir(), "raftlab/node/cmd/raftd")
	if err != nil {
		t.Fatal(err)
	}
	s := New(Options{Binary: binary})
	defer s.Close()
	holdToDescription(t, s)
	c, err := process.Start(kvdtest.Deadline(t, 30*time.Second), s, process.Options{Nodes: 3, Dir: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close(context.Background())
	leader, status, err := polling.AwaitLeader(kvdtest.Deadline(t, 10*time.Second), c, s)
	if err != nil || status.Term == 0 || len(status.Voters) != 3 || status.ID == "" || status.Hash == "" {
		t.Fatalf("AwaitLeader returned %q with the status %+v and the error %v; want a leader with a term, an id, a hash and three voters", leader, status, err)
	}
	var follower string
	for _, node := range control.Names(c) {
		if node != leader {
			follower = node
		}
	}
	client, err := s.Dial(follower, func(ctx context.Context) (string, error) { return c.Endpoint(ctx, follower) })
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()

	const ok = linearizability.OK
	before := uint64(0)
	for i, step := range []struct {
		op      linearizability.Operation
		got     *string
		swapped bool
	}{
		{op: linearizability.Operation{Kind: linearizability.Get, Key: "k"}},
		{op: linearizability.Operation{Kind: linearizability.Put, Key: "k", Value: "v1"}},
		{op: linearizability.Operation{Kind: linearizability.Get, Key: "k"}, got: linearizability.Value("v1")},
		{op: linearizability.Operation{Kind: linearizability.CAS, Key: "k", Expect: "v1", Value: "v2"}, swapped: true},
		{op: linearizability.Operation{Kind: linearizability.CAS, Key: "k", Expect: "v1", Value: "v3"}},
		{op: linearizability.Operation{Kind: linearizability.CAS, Key: "k", Expect: "v2", Value: "v4"}, swapped: true},
		{op: linearizability.Operation{Kind: linearizability.Get, Key: "k"}, got: linearizability.Value("v4")},
		{op: linearizability.Operation{Kind: linearizability.Delete, Key: "k"}},
		{op: linearizability.Operation{Kind: linearizability.Delete, Key: "k"}},
		{op: linearizability.Operation{Kind: linearizability.CAS, Key: "k", Expect: "v4", Value: "v5"}},
		{op: linearizability.Operation{Kind: linearizability.Get, Key: "k"}},
	} {
		step.op.ID = int64(i + 1)
		got := client.Do(kvdtest.Deadline(t, 5*time.Second), step.op)
		if got.Outcome != ok || got.Swapped != step.swapped || (got.Got == nil) != (step.got == nil) || got.Got != nil && *got.Got != *step.got {
			t.Errorf("a %s with the value %q and the expected value %q returned %+v; want the outcome ok and swapped = %t", step.op.Kind, step.op.Value, step.op.Expect, got, step.swapped)
		}
		if got.Index == 0 || got.Index < before || got.Term == 0 || got.ServedBy == "" {
			t.Errorf("step %d: the reply has index %d (previous reply: %d), term %d and node %q; want an index that does not decrease, a term and a node",
				i, got.Index, before, got.Term, got.ServedBy)
		}
		before = got.Index
	}

	if _, err := kvdtest.AwaitConverged(kvdtest.Deadline(t, 10*time.Second), c, s); err != nil {
		t.Fatal(err)
	}
	logs, failed, err := polling.ReadLogs(kvdtest.Deadline(t, 5*time.Second), c, s)
	if err != nil || len(failed) > 0 || len(logs) != 3 {
		t.Fatalf("ReadLogs returned %v, the failures %v and the error %v, want three logs", logs, failed, err)
	}
	for _, log := range logs {
		said := ""
		for _, e := range log.Entries {
			said += fmt.Sprintf("%s %s %s; ", e.Kind, e.Key, e.Value)
		}
		const want = "put k v1; put k v2; put k v4; delete k ; delete k ; "
		if last := log.Entries[len(log.Entries)-1]; said != want || last.Term == 0 || last.Index < log.From || last.Index > log.To || log.To < before {
			t.Errorf("the log of %s from index %d to %d contains %q, want %q; its last entry is %+v, want a term and an index in this range", log.Node, log.From, log.To, said, want, last)
		}
	}

	cutOff(t, c, client, follower)
	statuses, err := kvdtest.AwaitConverged(kvdtest.Deadline(t, 10*time.Second), c, s)
	if err != nil || statuses["n1"].Applied < before {
		t.Fatalf("after the isolated follower was connected again, AwaitConverged returned %+v and the error %v; want n1 to have applied entry %d", statuses, err, before)
	}
}

// cutOff isolates a node, checks that operations on it do not succeed, and connects it again.
func cutOff(t *testing.T, c *process.Cluster, client harness.Client, node string) {
	t.Helper()
	var links []control.Link
	for _, other := range control.Names(c) {
		if other != node {
			links = append(links, control.Link{From: node, To: other}, control.Link{From: other, To: node})
		}
	}
	cut, err := c.Cut(t.Context(), links)
	if err != nil {
		t.Fatal(err)
	}
	for _, op := range []linearizability.Operation{
		{ID: 100, Kind: linearizability.Get, Key: "k"},
		{ID: 101, Kind: linearizability.Put, Key: "k", Value: "cut off"},
	} {
		if got := client.Do(kvdtest.Deadline(t, 300*time.Millisecond), op); got.Outcome == linearizability.OK {
			t.Errorf("%s succeeded on an isolated node: %+v", op.Kind, got)
		}
	}
	if err := cut.Heal(t.Context()); err != nil {
		t.Fatal(err)
	}
}

func TestRaftdPassesTheWorkloadsWatchLeaseLockAndTrees(t *testing.T) {
	testenv.Long(t)
	binary, err := kvdtest.Build(t.TempDir(), "raftlab/node/cmd/raftd")
	if err != nil {
		t.Fatal(err)
	}
	s := New(Options{Binary: binary})
	defer s.Close()
	holdToDescription(t, s)
	c, err := process.Start(kvdtest.Deadline(t, 30*time.Second), s, process.Options{Nodes: 3, Dir: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close(context.Background())
	trees, err := workload.Find("trees")
	if err != nil {
		t.Fatal(err)
	}
	kvdtest.Coordinates(t, c, func() harness.System { return s }, trees)
}
