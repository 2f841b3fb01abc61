package budgets

import (
	"bytes"
	"cmp"
	"errors"
	"math"
	"slices"
	"sync/atomic"

	"raftlab/node/internal/driver"
	"raftlab/node/internal/kv"
	"raftlab/raft"
)

// proposals asserts the causes of the leader's refusals, overloaded and memory_full. The goroutine of the Driver owns it.
type proposals struct {
	checks *checks
	config Config
	store  *kv.Store

	bytes, growth atomic.Int64 // of the proposals without an answer, which other goroutines give too
	forgets       int64        // the number of proposed commands that free results or traces

	// The present step of the Driver has begun with these values. The refusals of a step lower them, and so does the state machine.
	step struct {
		bytes, growth, used int64
		applied             raft.Index
	}
}

// backlogMax is the size of the unapplied entries above which a leader refuses writes.
const backlogMax = 64 << 20

func (p *proposals) beginStep() {
	p.step.bytes = p.bytes.Load()
	p.step.growth = p.growth.Load()
	if p.step.bytes > 0 {
		p.step.used, p.step.applied = p.store.StateBytes()
	}
}

func (p *proposals) add(d *driver.Driver, proposals []driver.Proposal) {
	for i, original := range proposals {
		if isForget(original.Command) {
			p.forgets++
		}

		size := int64(len(original.Command))
		growth := p.store.GrowthMax(original.Command)
		p.bytes.Add(size)
		p.growth.Add(growth)

		proposals[i].Answer = func(applied driver.Applied, err error) {
			switch {
			case errors.Is(err, driver.ErrOverloaded):
				p.checkOverloaded(p.measureLoad(d))
			case errors.Is(err, driver.ErrMemoryFull):
				soon := dataAfterLog(p.store, d.Raft(), p.step.used+p.step.growth, p.step.applied)
				p.checkMemoryFull(soon, smallestVoter(d, p.config.Node.Memory.State), isDelete(original.Command))
			}
			p.bytes.Add(-size)
			p.growth.Add(-growth)
			original.Answer(applied, err)
		}
	}
	p.beginStep()
}

// load has the bytes of the commands in the queues of a leader.
type load struct {
	Waiting, Uncommitted, Unapplied, SinceSnapshot int64
}

func (p *proposals) measureLoad(d *driver.Driver) load {
	r := d.Raft()
	applied := d.Status().Applied
	l := load{
		Waiting: p.step.bytes, Uncommitted: logBytes(r, r.Committed(), r.LastIndex()),
		Unapplied: logBytes(r, applied, r.Committed()), SinceSnapshot: logBytes(r, r.Snapshot().Index, r.LastIndex()),
	}
	if applied+1 < r.FirstIndex() { // the log no longer has these entries
		l.Unapplied = math.MaxInt64
	}
	return l
}

func (p *proposals) checkOverloaded(l load) {
	c := p.config
	isBehind := l.Unapplied > int64(cmp.Or(c.Limits.Backlog, backlogMax))
	lacksCommits := l.Uncommitted+l.Waiting > int64(c.Node.Raft.MaxUncommittedBytes)
	held := c.Node.Memory.DuringSnapshot
	awaitsSnapshot := held > 0 && l.SinceSnapshot > held && l.Waiting > held
	p.checks.always("overloaded has its cause", isBehind || lacksCommits || awaitsSnapshot, "bytes", l)
}

func (p *proposals) checkMemoryFull(dataSoon, limit int64, isDelete bool) {
	p.checks.always("memory_full has its cause", dataSoon > limit && !isDelete, "bytes", dataSoon, "limit", limit, "delete", isDelete)
}

// dataAfterLog returns the most that a state can need when it has applied the whole log.
func dataAfterLog(store *kv.Store, r *raft.Raft, used int64, applied raft.Index) int64 {
	if applied+1 < r.FirstIndex() {
		return math.MaxInt64
	}

	for i := applied + 1; i <= r.LastIndex(); i++ {
		e, _ := r.EntryAt(i)
		if e.Type == raft.EntryCommand {
			used += store.GrowthMax(e.Data)
		}
	}
	return used
}

// smallestVoter follows OPERATIONS.md: "The voter with the smallest limit sets it for the cluster", and "A learner limits nothing".
func smallestVoter(d *driver.Driver, own int64) int64 {
	members := d.Status().Configuration
	for id, told := range driver.InternalsOf(d).MemberMemory {
		if told > 0 && members.IsVoter(id) {
			own = min(own, told)
		}
	}
	return own
}

// forgetHeads are the first bytes of the commands that free results and traces. A leader proposes one at a time.
var forgetHeads = func() [][]byte {
	forget, _ := kv.Forget{}.AppendBinary(nil) // never fails
	drop, _ := kv.DropTraces{}.AppendBinary(nil)
	return [][]byte{forget[:2], drop[:2]}
}()

func isForget(command []byte) bool {
	return slices.ContainsFunc(forgetHeads, func(head []byte) bool { return bytes.HasPrefix(command, head) })
}

// isDelete reports whether a command deletes one key.
func isDelete(command []byte) bool {
	c, err := kv.Decode(command)
	return err == nil && c.Op == kv.Delete
}
