package lab

import (
	"bytes"
	"io"
	"log/slog"

	"raftlab/node/internal/kv"
	"raftlab/raft"
)

// Machine is the state machine of a node with --lab. It records its writes, and raftlab can slow it down.
type Machine struct {
	*WriteRecorder
	beforeApply Failpoint
	limits      Limits
	logger      *slog.Logger
}

// NewMachine returns a Machine that applies entries to s.
func NewMachine(s *kv.Store, limits Limits, logger *slog.Logger) *Machine {
	return &Machine{WriteRecorder: NewWriteRecorder(s), limits: limits, logger: logger}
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
func (m *Machine) BacklogMax() uint64 { return uint64(m.limits.Backlog) }
