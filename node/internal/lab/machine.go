package lab

import (
	"bytes"
	"io"
	"log/slog"
	"time"

	"raftlab/node/internal/kv"
	"raftlab/raft"
)

// The flag --lab-small-limits selects these limits, which a run of a few seconds reaches.
const (
	SmallSessionsMax = 40               // in place of kv.SessionsMax
	SmallRetryWindow = 15 * time.Second // in place of upkeep.RetryWindow; the lab's clients retry for 5 s
	smallBacklogMax  = 4 << 10
)

// Machine is the state machine of a node with --lab. It records its writes, and raftlab can slow it down.
type Machine struct {
	*WriteRecorder
	beforeApply Failpoint
	smallLimits bool
	logger      *slog.Logger
}

// NewMachine returns a Machine that applies entries to s.
func NewMachine(s *kv.Store, smallLimits bool, logger *slog.Logger) *Machine {
	return &Machine{WriteRecorder: NewWriteRecorder(s), smallLimits: smallLimits, logger: logger}
}

// dropsTraces begins each kv.DropTraces.
var dropsTraces = func() []byte {
	command, _ := kv.DropTraces{}.AppendBinary(nil) // never fails
	return command[:2]
}()

func (m *Machine) Apply(e raft.Entry) any {
	m.beforeApply.pass()
	if e.Type == raft.EntryCommand && bytes.HasPrefix(e.Data, dropsTraces) {
		m.logger.Info("lab: dropping old traces of idempotency keys", "index", e.Index)
	}
	return m.WriteRecorder.Apply(e)
}

func (m *Machine) Restore(from io.Reader) error {
	m.beforeApply.pass()
	return m.WriteRecorder.Restore(from)
}

// BacklogMax returns the size of the unapplied entries above which the leader refuses writes, or zero for the usual limit.
func (m *Machine) BacklogMax() uint64 {
	if m.smallLimits {
		return smallBacklogMax
	}
	return 0
}
