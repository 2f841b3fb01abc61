package driver

import (
	"errors"
	"io"
	"strings"
	"testing"

	"raftlab/node/internal/snapshot"
	"raftlab/raft"
)

// replacedSnapshots is a snapshot store that contains only the newest snapshot.
type replacedSnapshots struct {
	Snapshots
	newest raft.Index
}

func (s replacedSnapshots) Read(wanted raft.Snapshot) (io.ReadCloser, error) {
	if wanted.Index != s.newest {
		return nil, snapshot.ErrNotExist
	}
	return io.NopCloser(strings.NewReader("")), nil
}

// restoredMachine counts applied entries and restored snapshots.
type restoredMachine struct{ applied, restored int }

func (m *restoredMachine) Apply(raft.Entry) any          { m.applied++; return nil }
func (m *restoredMachine) Freeze() func(io.Writer) error { return nil }
func (m *restoredMachine) Restore(io.Reader) error       { m.restored++; return nil }

// If the state machine is slow, a newer snapshot may replace a received snapshot before the node installs it.
func TestReplacedSnapshotIsNotInstalled(t *testing.T) {
	m := &restoredMachine{}
	a, err := NewApplier(m, replacedSnapshots{newest: 9}, raft.Snapshot{})
	if err != nil {
		t.Fatal(err)
	}
	var answer error
	if err := a.Do([]Work{
		{install: &raft.Snapshot{Index: 5}},
		{entries: []raft.Entry{{Index: 6, Data: []byte("x")}}, answers: []proposer{{6, func(_ Applied, err error) { answer = err }}}},
	}); err != nil || m.applied != 0 || !errors.Is(answer, ErrUnknown) {
		t.Fatalf("the snapshot to install was deleted: Do returned the error %v and applied %d entries, and the proposer got %v; want no error, 0 entries and ErrUnknown",
			err, m.applied, answer)
	}
	if n := a.Progress().Bytes; n != 1 {
		t.Fatalf("the Applier has skipped 1 byte of commands, but counts %d: the leader would wait for the rest for ever, and refuse writes", n)
	}
	if err := a.Do([]Work{{install: &raft.Snapshot{Index: 9}}, {entries: []raft.Entry{{Index: 10}}}}); err != nil || m.restored != 1 || m.applied != 1 || a.Progress().Index != 10 {
		t.Fatalf("the newer snapshot exists: Do returned the error %v, with state machine %+v and progress %+v; want one restored snapshot and one applied entry",
			err, m, a.Progress())
	}
}
