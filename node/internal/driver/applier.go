package driver

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"sync/atomic"

	"raftlab/node/internal/snapshot"
	"raftlab/raft"
)

// Applied describes a command that the leader has committed and applied.
type Applied struct {
	Index  raft.Index
	Term   raft.Term
	Result any // returned by StateMachine.Apply
	// Leader is the address of the leader to which this node forwarded the command. Leader is empty if this node was the leader.
	Leader string
}

// Progress describes the state machine after the last entry that it applied.
type Progress struct {
	Index raft.Index // of the last applied entry
	Term  raft.Term  // of the last applied entry
	Hash  uint64     // of the state; zero if the state machine is not a StateHasher
	Bytes uint64     // size of all entries that the Applier got since the node started
	State int64      // size of the last restored state in bytes; zero if no state was restored
}

// Work is a batch of committed entries for the state machine, with the callers that wait for them. The Driver creates each
// Work, and an Applier executes every Work in order.
type Work struct {
	install *raft.Snapshot // if not nil: load this snapshot before applying entries
	entries []raft.Entry
	answers []proposer      // callbacks of the proposers, sorted by the index of their entry
	waiters []appliedWaiter // callers of WaitApplied; some wait for entries of a later Work
	freeze  *raft.Snapshot  // if not nil: take this snapshot after applying the entries
	written *int64          // number of bytes of state written so far to the snapshot
}

type proposer struct {
	index  raft.Index
	answer func(Applied, error)
}

type appliedWaiter struct {
	index  raft.Index
	gone   func() bool // reports whether the caller has given up; may be nil
	answer func(raft.Index, error)
}

// Applier runs a state machine. An Applier has its own goroutine, so a slow Apply or Restore does not delay Raft.
type Applier struct {
	machine   StateMachine
	snapshots Snapshots
	progress  Progress
	waiters   []appliedWaiter // sorted by index
	pruneAt   int             // when there are this many waiters, wait removes the abandoned ones
	interrupt atomic.Bool
	unloads   SizedMachine // see UnloadFirst; may be nil
	// replaced is true if a received snapshot was deleted before the Applier loaded it. The Applier then skips all entries
	// until it gets the newer snapshot that replaced the deleted one.
	replaced bool
}

// NewApplier loads the latest snapshot, if there is one, into the state machine.
func NewApplier(machine StateMachine, snapshots Snapshots, latest raft.Snapshot) (*Applier, error) {
	a := &Applier{machine: machine, snapshots: snapshots, pruneAt: pruneMin}
	if latest.Index == 0 {
		a.progress.Hash = a.hash()
		return a, nil
	}
	return a, a.install(latest)
}

func (a *Applier) Progress() Progress { return a.progress }

// Interrupt makes Applier.Do return after the current entry. Any goroutine may call Interrupt.
func (a *Applier) Interrupt() { a.interrupt.Store(true) }

// Do executes each Work and answers its callers. After Interrupt, Do returns ErrStopped. After any other error from Do, the
// state machine cannot continue.
func (a *Applier) Do(work []Work) error {
	for i := range work {
		w := &work[i]
		if w.install != nil {
			err := a.install(*w.install)
			if a.replaced = errors.Is(err, snapshot.ErrNotExist); err != nil && !a.replaced {
				a.Stop(work[i:])
				return err
			}
		}
		if a.replaced {
			a.skip(w)
			continue
		}
		rest, err := a.apply(w.entries, w.answers)
		if err != nil {
			work[i].answers = rest
			a.Stop(work[i:])
			return err
		}
		if a.interrupt.Load() {
			work[i].answers = rest
			a.Stop(work[i:])
			return ErrStopped
		}
		for _, waiter := range w.waiters {
			a.wait(waiter)
		}
		if w.freeze != nil {
			a.snapshots.Take(*w.freeze, countWrites(a.machine.Freeze(), w.written))
		}
	}
	return nil
}

// skip answers the callers of a Work without applying its entries, because a newer snapshot covers the entries. Proposers get
// ErrUnknown, because a snapshot does not show which commands it contains.
func (a *Applier) skip(w *Work) {
	for _, e := range w.entries {
		a.progress.Bytes += uint64(len(e.Data))
	}
	for _, p := range w.answers {
		p.answer(Applied{Index: p.index}, ErrUnknown)
	}
	for _, waiter := range w.waiters {
		a.wait(waiter)
	}
	if w.freeze != nil {
		a.snapshots.Take(*w.freeze, func(io.Writer) error { return errReplaced })
	}
}

var errReplaced = errors.New("node: no snapshot was taken, because a newer snapshot from the leader replaces the state")

// apply applies entries and answers their proposers. After an interruption or an error, apply returns the proposers that it has
// not answered yet.
func (a *Applier) apply(entries []raft.Entry, answers []proposer) ([]proposer, error) {
	if len(entries) == 0 {
		return nil, nil
	}
	for _, e := range entries {
		if a.interrupt.Load() {
			return answers, nil
		}
		result := a.machine.Apply(e)
		if err, refused := result.(error); refused {
			return answers, fmt.Errorf("node: cannot apply entry %d: %w", e.Index, err)
		}
		a.progress.Bytes += uint64(len(e.Data))
		for len(answers) > 0 && answers[0].index == e.Index {
			answers[0].answer(Applied{Index: e.Index, Term: e.Term, Result: result}, nil)
			answers = answers[1:]
		}
	}
	last := entries[len(entries)-1]
	a.advance(last.Index, last.Term)
	return nil, nil
}

// install loads a snapshot into the state machine. If the snapshot was deleted, the error wraps snapshot.ErrNotExist. After any other
// error the node must stop, because the log no longer has the entries that the snapshot covers.
func (a *Applier) install(s raft.Snapshot) error {
	from, err := a.snapshots.Read(s)
	if err != nil {
		return fmt.Errorf("node: open the snapshot at index %d: %w", s.Index, err)
	}
	if a.unloads != nil {
		a.unloads.Unload()
	}
	a.progress.State = 0
	err = errors.Join(a.machine.Restore(countingReader{from, &a.progress.State}), from.Close())
	if m, ok := a.machine.(PositionReporter); ok && err == nil && m.Applied() != s.Index {
		err = fmt.Errorf("after loading, the last applied entry of the state machine is %d", m.Applied())
	}
	if err != nil {
		return fmt.Errorf("node: load the snapshot at index %d: %w", s.Index, err)
	}
	a.advance(s.Index, s.Term)
	return nil
}

// advance updates the progress and answers the callers of WaitApplied that wait for an entry up to index.
func (a *Applier) advance(index raft.Index, term raft.Term) {
	a.progress.Index, a.progress.Term, a.progress.Hash = index, term, a.hash()
	n := 0
	for n < len(a.waiters) && a.waiters[n].index <= index {
		a.waiters[n].answer(a.waiters[n].index, nil)
		n++
	}
	a.waiters = a.waiters[n:]
}

func (a *Applier) hash() uint64 {
	if m, ok := a.machine.(StateHasher); ok {
		return m.Hash()
	}
	return 0
}

// With fewer than pruneMin waiters, the Applier does not look for abandoned ones.
const pruneMin = 1024

func (a *Applier) wait(w appliedWaiter) {
	if w.index <= a.progress.Index {
		w.answer(w.index, nil)
		return
	}
	if len(a.waiters) >= a.pruneAt {
		a.waiters = slices.DeleteFunc(a.waiters, func(w appliedWaiter) bool { return w.gone != nil && w.gone() })
		a.pruneAt = max(pruneMin, 2*len(a.waiters))
	}
	at, _ := slices.BinarySearchFunc(a.waiters, w.index, func(w appliedWaiter, i raft.Index) int {
		if w.index <= i {
			return -1
		}
		return 1
	})
	a.waiters = slices.Insert(a.waiters, at, w)
}

// Stop answers all waiting callers, including the callers of each undone Work. Proposers get ErrUnknown, because their commands
// are committed: other nodes will apply them.
func (a *Applier) Stop(undone []Work) {
	for _, w := range undone {
		for _, p := range w.answers {
			p.answer(Applied{Index: p.index}, ErrUnknown)
		}
		a.waiters = append(a.waiters, w.waiters...)
	}
	for _, w := range a.waiters {
		w.answer(0, ErrStopped)
	}
	a.waiters = nil
}
