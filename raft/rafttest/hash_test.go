package rafttest_test

import (
	"testing"

	"raftlab/raft"
	"raftlab/raft/rafttest"
)

// Two reads wait on a leader: in one state read 0 of n1, in the other state read 1 of n2. The keys of the reads are results of Scramble,
// like the hashes of the fields.
func TestStatesWithDifferentWaitingReadsHaveDifferentHashes(t *testing.T) {
	type waitingRead struct {
		from    raft.ID
		context uint64
	}
	a, b := rafttest.Hash(waitingRead{1, rafttest.Scramble(1)}, nil), rafttest.Hash(waitingRead{2, rafttest.Scramble(2)}, nil)
	if a == b {
		t.Errorf("both states have the hash %x", a)
	}
}

// With equal hashes, the model checker gave one node the entry of another schedule, and reported a violation of log matching.
func TestEntriesThatDifferInTheOrderOfRemovalsHaveDifferentHashes(t *testing.T) {
	hash := func(removed ...raft.ID) uint64 {
		data, err := raft.Configuration{Members: []raft.Member{{ID: 2, Address: "n2"}}, Removed: removed}.AppendBinary(nil)
		if err != nil {
			t.Fatal(err)
		}
		return rafttest.Hash(raft.Entry{Index: 7, Term: 5, Type: raft.EntryConfiguration, Data: data}, nil)
	}

	if hash(1, 3) == hash(3, 1) {
		t.Error("the hashes are equal")
	}
}
