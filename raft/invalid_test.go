package raft_test

import (
	"errors"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"raftlab/raft"
	"raftlab/raft/rafttest"
)

func TestInvalidMessagesAreDropped(t *testing.T) {
	for _, kind := range []raft.MessageType{
		raft.MsgPreVote, raft.MsgPreVoteReply, raft.MsgVote, raft.MsgVoteReply, raft.MsgAppend, raft.MsgAppendReply,
		raft.MsgReadIndex, raft.MsgReadIndexReply, raft.MsgTimeoutNow,
	} {
		good := raft.Message{Type: kind, Cluster: testCluster, From: 2, To: 1, Term: 1}
		for name, spoil := range map[string]func(*raft.Message){
			"with the ID of another cluster":         func(m *raft.Message) { m.Cluster++ },
			"without a cluster ID":                   func(m *raft.Message) { m.Cluster = 0 },
			"addressed to another node":              func(m *raft.Message) { m.To = 9 },
			"without a sender":                       func(m *raft.Message) { m.From = 0 },
			"sent by the receiver itself":            func(m *raft.Message) { m.From = 1 },
			"with a term above termMax":              func(m *raft.Message) { m.Term = 1 << 63 },
			"with a term far above the current term": func(m *raft.Message) { m.Term = 1 << 62 },
			"changed to an unknown type":             func(m *raft.Message) { m.Type = 200 },
		} {
			cl := newCluster(0)
			cl.add(1, raft.HardState{Term: 1}, initialLog(3))
			r := cl.members[1].raft
			before, m := rafttest.Hash(r, nil), good
			spoil(&m)
			if err := r.Step(m); !errors.Is(err, raft.ErrDropped) {
				t.Errorf("Step returned the error %v for a message (%v) %s; want ErrDropped", err, kind, name)
			}
			if rafttest.Hash(r, nil) != before {
				t.Errorf("the node dropped a message (%v) %s, but its state changed", kind, name)
			}
		}
	}
}

// A node accepts requests from members that it does not know yet (thesis §4.1), but no replies and no forwarded reads.
func TestRepliesFromUnknownNodesAreDropped(t *testing.T) {
	for kind, taken := range map[raft.MessageType]bool{
		raft.MsgPreVote: true, raft.MsgVote: true, raft.MsgAppend: true, raft.MsgTimeoutNow: true,
		raft.MsgPreVoteReply: false, raft.MsgVoteReply: false, raft.MsgAppendReply: false,
		raft.MsgReadIndex: false, raft.MsgReadIndexReply: false,
	} {
		cl := newCluster(0)
		cl.add(1, raft.HardState{Term: 1}, initialLog(3))
		err := cl.members[1].raft.Step(raft.Message{Type: kind, Cluster: testCluster, From: 4, To: 1, Term: 1})
		if got := err == nil; got != taken {
			t.Errorf("Step returned the error %v for a message (%v) from an unknown node; want an error: %t", err, kind, !taken)
		}
	}
}

// A new leader must also commit the entries of earlier leaders, so they count towards MaxUncommittedBytes.
func TestEntriesOfEarlierLeadersCountAsUncommitted(t *testing.T) {
	cl := newCluster(0)
	log := append(initialLog(3), raft.Entry{Index: 2, Term: 2, Data: make([]byte, 900)})
	cl.add(1, raft.HardState{Term: 2}, log)
	cl.add(2, raft.HardState{Term: 2}, initialLog(3))
	cl.add(3, raft.HardState{Term: 2}, initialLog(3))
	cl.passTimeout(1)
	for cl.members[1].raft.Role() != raft.Leader {
		cl.deliver(0, false)
	}
	propose := func() error { return cl.step(1, raft.Propose{Commands: [][]byte{make([]byte, 200)}}) }
	if err := propose(); !errors.Is(err, raft.ErrOverloaded) {
		t.Fatalf("with 900 uncommitted bytes of an earlier leader and a limit of 1000, a proposal of 200 bytes returned %v; want ErrOverloaded", err)
	}
	cl.settle()
	if err := propose(); err != nil {
		t.Fatalf("after the entry of the earlier leader was committed, a proposal returned the error %v, want none", err)
	}
}

func TestConfigErrorNamesEveryInvalidField(t *testing.T) {
	err := raft.Config{HeartbeatTicks: 10, ElectionTicks: 10, MaxAppendBytes: -1}.Validate()
	for _, want := range []string{"ID must not be zero", "MaxAppendBytes -1 must be at least 1", "HeartbeatTicks 10 must be below ElectionTicks 10"} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("Validate returned the error %q, want an error that contains %q", err, want)
		}
	}
	if err := (raft.Config{ID: 1}).Validate(); err != nil {
		t.Errorf("Validate rejected a Config in which only ID is set: %v", err)
	}
}

// A valid log has no missing indexes and no entries with a term above the node's current term.
func TestNewRejectsAnInvalidLog(t *testing.T) {
	for name, log := range map[string][]raft.Entry{
		"a missing index":                             {{Term: 1, Index: 1}, {Term: 1, Index: 3}},
		"a term above the current term":               {{Term: 3, Index: 1}},
		"a term below the term of the previous entry": {{Term: 2, Index: 1}, {Term: 1, Index: 2}},
		"a damaged configuration":                     {{Term: 1, Index: 1, Type: raft.EntryConfiguration, Data: []byte{1, 0, 9}}},
	} {
		if _, err := raft.New(raft.Config{ID: 1}, raft.PersistentState{HardState: raft.HardState{Term: 2}, Entries: log}); err == nil {
			t.Errorf("New returned no error for a log with %s", name)
		}
	}
}

// UnmarshalBinary must not panic on any input. If UnmarshalBinary accepts the input, AppendBinary must return the same bytes.
func FuzzConfiguration(f *testing.F) {
	f.Add(initialLog(3)[0].Data)
	f.Add([]byte{1, 255, 255})
	f.Add(append([]byte{2, 0, 0, 0, 1}, 0, 0, 0, 0, 0, 0, 0, 9))
	f.Fuzz(func(t *testing.T, b []byte) {
		var c raft.Configuration
		if c.UnmarshalBinary(b) != nil {
			return
		}
		again, err := c.AppendBinary(nil)
		if err != nil || !slices.Equal(again, b) {
			t.Fatalf("UnmarshalBinary accepted %x, but AppendBinary returned %x (error %v), want the same bytes", b, again, err)
		}
	})
}

func TestRaftImportsNoClockLockDiskOrSocket(t *testing.T) {
	out, err := exec.Command("go", "list", "-f", `{{join .Imports "\n"}}`, "raftlab/raft").Output()
	if err != nil {
		t.Fatal(err)
	}
	for path := range strings.FieldsSeq(string(out)) {
		first, _, _ := strings.Cut(path, "/")
		switch {
		case strings.Contains(first, "."), first == "raftlab":
			t.Errorf("raft imports %s: only the standard library is allowed", path)
		case slices.Contains([]string{"time", "sync", "net", "os", "context"}, first), strings.HasPrefix(path, "math/rand"):
			t.Errorf("raft imports %s: package raft may not use clocks, locks, disks, sockets or random numbers", path)
		}
	}
}
