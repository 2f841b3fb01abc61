package node

import (
	"testing"

	"raftlab/internal/node/faultfs"
	"raftlab/node/internal/driver"
	"raftlab/raft"
	"raftlab/raft/rafttest"
)

func TestTheStatusNeverShowsAnOverwrittenConfigurationAsCommitted(t *testing.T) {
	n, _ := startFollower(t, faultfs.NewMem())
	withoutN3 := raft.Configuration{Members: n.Status().Configuration.Members[:2]}
	n.Step(raft.Message{Type: raft.MsgAppend, Cluster: 7, From: 2, To: 1, Term: 4, Index: 2, LogTerm: 4, Commit: 2,
		Entries: []raft.Entry{rafttest.ConfigurationEntry(3, 4, withoutN3)}})
	await(t, "the removal is in the log", func() bool { return n.Status().Durable == 3 })

	n.post(func(d *driver.Driver) {
		d.Deliver([]raft.Message{{Type: raft.MsgAppend, Cluster: 7, From: 3, To: 1, Term: 5, Index: 2, LogTerm: 4, Commit: 3,
			Entries: []raft.Entry{{Term: 5, Index: 3}}}})
		<-t.Context().Done() // the state machine overtakes the event loop
	})
	await(t, "the entry of the new leader is applied", func() bool { return n.Status().Applied == 3 })

	if s := n.Status(); !s.Configuration.IsVoter(3) {
		t.Errorf("the commit index is %d, and the configuration at index %d is %v; want n3 as a voter", s.Commit, s.ConfigurationIndex, s.Configuration)
	}
}
