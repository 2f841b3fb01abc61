package budgets

import (
	"cmp"
	"errors"
	"io"
	"sync/atomic"

	"github.com/cespare/xxhash/v2"

	"raftlab/node/internal/driver"
	"raftlab/node/internal/kv"
	"raftlab/node/internal/lab"
	"raftlab/raft"
)

// machine is the state machine of an audited node. It implements driver.Auditor.
type machine struct {
	*lab.Machine
	checks    *checks
	hasMemory bool // the memory has room for only one state
	log       *logAudit
	proposals *proposals
	keys      keyRecord // owned by the goroutine that applies entries

	writing, loading atomic.Int64 // snapshots
}

func newMachine(m *lab.Machine, c Config, checks *checks) *machine {
	return &machine{
		Machine: m, checks: checks, hasMemory: c.Node.Memory.State > 0,
		log:       &logAudit{checks: checks, config: c.Node, store: m.Store},
		proposals: &proposals{checks: checks, config: c, store: m.Store},
		keys:      keyRecord{sessions: sessionsMax(c.Limits)},
	}
}

func sessionsMax(l lab.Limits) int { return cmp.Or(l.Sessions, kv.SessionsMax) }

func (m *machine) BeforeTick(d *driver.Driver) {
	m.proposals.beginStep()
	m.log.tick(d, m.proposals.forgets)
}

func (m *machine) BeforePropose(d *driver.Driver, proposals []driver.Proposal) {
	m.proposals.add(d, proposals)
}

func (m *machine) HashAfter(index raft.Index) (hash uint64, ok bool) {
	m.log.hashes.Add(1)
	return m.Machine.HashAfter(index)
}

const oneState = "no snapshot is written while another is loaded"

func (m *machine) Freeze() func(io.Writer) error {
	m.log.freezes.Add(1)
	write := m.Machine.Freeze()
	return func(to io.Writer) error {
		m.writing.Add(1)
		defer m.writing.Add(-1)
		m.checks.always(oneState, !m.hasMemory || m.loading.Load() == 0)
		return write(to)
	}
}

func (m *machine) Restore(from io.Reader) error {
	m.loading.Add(1)
	defer m.loading.Add(-1)
	m.checks.always(oneState, !m.hasMemory || m.writing.Load() == 0)

	err := m.Machine.Restore(from)
	m.keys.restart(m.Applied())
	return err
}

func (m *machine) Apply(e raft.Entry) any {
	applied := m.Machine.Apply(e)
	result, ok := applied.(kv.Result)
	if !ok || e.Type != raft.EntryCommand || result.Repeat {
		return applied
	}

	use, hasKey := keyUseOf(e.Data)
	switch {
	case errors.Is(result.Err, kv.ErrKeyForgotten):
		m.checks.always("idempotency_key_forgotten has its cause", m.keys.mayHaveForgotten(use), "index", e.Index, "since", use.since)
	case errors.Is(result.Err, kv.ErrTracesFull):
		m.checks.always("too_many_idempotency_keys has its cause", m.keys.mayBeFull(), "index", e.Index)
	case hasKey && result.Err == nil:
		m.keys.add(use, e.Index)
	}
	return applied
}

// keyUse is the idempotency key of a command.
type keyUse struct {
	hash     uint64 // of the key that the client has sent
	since    raft.Index
	isShared bool // other callers can send the same key
}

func keyUseOf(command []byte) (use keyUse, hasKey bool) {
	c, err := kv.Decode(command)
	if err != nil {
		t, err := kv.DecodeTxn(command)
		if err != nil {
			return use, false
		}
		c = kv.Command{IdempotencyKey: t.IdempotencyKey, Since: t.Since, Head: t.Head}
	}
	return keyUse{hash: xxhash.Sum64String(cmp.Or(c.ClientKey, c.IdempotencyKey)), since: c.Since, isShared: c.ClientKey != ""}, c.IdempotencyKey != ""
}

// keyRecord has the idempotency keys that were first used after the entry `before`.
type keyRecord struct {
	sessions int
	before   raft.Index
	indexes  []raft.Index
	seen     map[uint64]bool
}

// recordedKeysMax limits the memory of a keyRecord to about a megabyte.
const recordedKeysMax = 3 * kv.SessionsMax

func (r *keyRecord) restart(before raft.Index) { *r = keyRecord{sessions: r.sessions, before: before} }

func (r *keyRecord) add(use keyUse, index raft.Index) {
	if len(r.indexes) == recordedKeysMax {
		r.restart(index - 1)
	}
	if r.seen == nil {
		r.seen = map[uint64]bool{}
	}
	r.indexes = append(r.indexes, index)
	r.seen[use.hash] = true
}

// mayHaveForgotten reports whether the key was used before, or so many keys came after Idempotency-Since that it could have been. It also
// returns true if the record is too short to tell.
func (r *keyRecord) mayHaveForgotten(use keyUse) bool {
	knowsAll := r.before == 0 || use.since >= r.before && !use.isShared
	isOutrun := use.since > 0 && len(r.indexes) >= r.sessions && r.indexes[len(r.indexes)-r.sessions] > use.since
	return !knowsAll || r.seen[use.hash] || isOutrun
}

// mayBeFull follows API.md, which allows a million keys beside the 10,000 that the cluster remembers.
func (r *keyRecord) mayBeFull() bool { return r.before > 0 || len(r.indexes) >= 100*r.sessions }
