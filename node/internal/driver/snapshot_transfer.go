package driver

import (
	"errors"
	"io"
	"time"

	"raftlab/raft"
)

// SendRetryDelay is the delay after a failed attempt to send a snapshot.
const SendRetryDelay = 500 * time.Millisecond

// DescribedSnapshot returns the index, the term and the configuration of the snapshot that a MsgSnapshot announces.
func DescribedSnapshot(m raft.Message) (raft.Snapshot, error) {
	s := raft.Snapshot{Index: m.Index, Term: m.LogTerm}
	if m.Type != raft.MsgSnapshot || len(m.Entries) != 1 {
		return s, errors.New("node: a snapshot message must carry exactly one configuration")
	}
	s.ConfigurationIndex = m.Entries[0].Index
	return s, s.Configuration.UnmarshalBinary(m.Entries[0].Data)
}

// StageSnapshot stores a snapshot that another node sends, if the state machine can restore it. When StageSnapshot returns nil,
// the file is durable but not in use, and the caller must pass m to Driver.DeliverSnapshot. Before the transfer, the caller must
// ask Raft.CheckSnapshot whether the node needs this snapshot.
func StageSnapshot(to SnapshotStore, m raft.Message, machine StateMachine, body io.Reader) error {
	s, err := DescribedSnapshot(m)
	if err != nil {
		return err
	}
	var check func(io.Reader) error
	if c, ok := machine.(StateChecker); ok {
		check = func(state io.Reader) error { return c.Check(state, s.Index) }
	}
	return to.Stage(body, s, check)
}

// SnapshotQueue allows one snapshot transfer at a time to each member. SnapshotQueue keeps only the newest request that
// arrives during a transfer, because Raft needs only the newest snapshot.
type SnapshotQueue map[raft.ID]*raft.Message // has a key for each member with a running transfer; the value is the next request, or nil

// Begin reports whether the caller may send the snapshot in m now. If a transfer to the same member is running, Begin returns
// false and keeps m, so that Next can return it.
func (o SnapshotQueue) Begin(m raft.Message) bool {
	if _, busy := o[m.To]; busy {
		o[m.To] = &m
		return false
	}
	o[m.To] = nil
	return true
}

// Next records that the transfer to a member has ended. Next returns the message that the caller must send to this member now, or
// nil.
func (o SnapshotQueue) Next(to raft.ID) *raft.Message {
	next := o[to]
	if next == nil {
		delete(o, to)
		return nil
	}
	o[to] = nil
	return next
}
