package driver

import (
	"slices"
	"testing"

	"raftlab/raft"
	"raftlab/raft/rafttest"
)

func TestTheTransportLearnsOfAConfigurationThatReplacesAnotherAtTheSameIndex(t *testing.T) {
	cl := newCluster(t, 3)
	follower, initial := cl.drivers[1], rafttest.InitialState(3).Entries
	first, last := follower.raft.Configuration(), initial[len(initial)-1]
	for _, term := range []raft.Term{2, 3} { // n2 adds n12 in term 2, and n3 replaces this entry by one that adds n13
		added := raft.Member{ID: raft.ID(10 + term), Address: "new:8000", Learner: true}
		data, err := raft.Configuration{Members: append(slices.Clone(first.Members), added)}.AppendBinary(nil)
		if err != nil {
			t.Fatal(err)
		}
		follower.Deliver([]raft.Message{{Type: raft.MsgAppend, Cluster: rafttest.Cluster, From: raft.ID(term), To: 1, Term: term, Index: last.Index, LogTerm: last.Term,
			Entries: []raft.Entry{{Term: term, Index: last.Index + 1, Type: raft.EntryConfiguration, Data: data}}}})
		cl.release(1)
		if got := follower.config.Transport.(*heldTransport).members; !slices.Contains(got, added) {
			t.Errorf("in term %d, the transport has the members %v, without %v", term, got, added.ID)
		}
	}
}
