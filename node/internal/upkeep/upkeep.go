// Package upkeep decides on the commands that a leader proposes by itself: the ticks that let keys expire, and the commands that free the
// remembered results of transactions and the traces of requests. It has no goroutine and no clock, so the server and the simulator run the same code.
package upkeep

import (
	"math"
	"time"

	"raftlab/node/internal/kv"
	"raftlab/raft"
)

const (
	// Every is the time between two calls of Keeper.Next. A key waits up to this long for the start of its time, and again at its end.
	Every = 100 * time.Millisecond
	// recordEvery is the longest time without a tick while keys have a TTL. The next leader loses the time since the last tick.
	recordEvery = 400 * time.Millisecond
	// StepMax is how far the time may run ahead of the last applied tick. If ticks take longer, the leader, a majority or their disks are
	// suspended. Clients cannot renew their keys then, so the time stands still.
	StepMax = recordEvery + 2*Every
	// resultsMin is the memory of remembered results that is never worth a command. A kv.Forget cannot free the last 64 bytes of each of
	// kv.SessionsMax results, so they must fit into three quarters of it.
	resultsMin = 1 << 20
)

// Leadership describes the node of a Keeper.
type Leadership struct {
	Term          raft.Term // the term that the node leads; 0 if it is not the leader
	Led           bool      // the node knows a leader, which may be itself
	StateBytesMax int64     // 0: no limit
	DiskFull      bool
}

// Keeper belongs to one running node.
type Keeper struct {
	Store *kv.Store
	// Now reads a monotonic clock of this node, with any origin.
	Now        func() time.Duration
	Leadership func() Leadership
	// RetryWindow replaces the constant in tests, unless it is zero.
	RetryWindow time.Duration

	term   raft.Term     // for which the next three fields are valid
	clock  time.Duration // the time for the store; it never goes back, and never runs faster than Now
	read   time.Duration // Now when clock was set
	told   time.Duration // the latest time that the store has applied
	forgot bool          // the last command was a kv.Forget

	traces traceAges
}

// Next returns the command that the node must propose now, or nil. If `more` is true, call Next again as soon as the command is applied.
func (k *Keeper) Next() (command []byte, more bool) {
	command = k.dropTraces()
	if command != nil {
		return command, true
	}

	// Under load, a tick is always due, and results keep coming. So they take turns.
	if !k.forgot {
		command = k.forget()
	}
	if k.forgot = command != nil; k.forgot {
		return command, true
	}
	return k.tick()
}

func (k *Keeper) tick() (command []byte, more bool) {
	timers := k.Store.Timers()
	if timers.Keys == 0 {
		return nil, false
	}
	// A leader knows the last tick of its predecessors only when it has applied an entry of its own term.
	if term := k.Leadership().Term; term == 0 || term != timers.At.Term {
		return nil, false
	}
	now := k.advance(timers)
	over := timers.Next != 0 && timers.Next <= now
	if !over && !timers.Waiting && now-timers.Now < recordEvery {
		return nil, false
	}
	command, _ = kv.Tick{Term: k.term, Now: now, Applied: timers.At.Index}.AppendBinary(nil) // the time is not negative
	return command, over || timers.Backlog
}

// advance returns the time for the next tick.
func (k *Keeper) advance(timers kv.Timers) time.Duration {
	read := k.Now() // after Timers, so that it is later than every write and tick in there
	if k.term != timers.At.Term {
		k.term, k.clock, k.read, k.told = timers.At.Term, timers.Now, read, 0
	}
	k.told = max(k.told, timers.Now) // the clock of the store returns to 0 when the last key with a TTL goes
	k.clock, k.read = min(k.clock+read-k.read, k.told+StepMax), read
	return k.clock
}

// ResultsMax returns the memory that remembered results may keep: a quarter of what the data leaves free. Snapshots contain the
// results, so a full disk leaves nothing free.
func ResultsMax(store *kv.Store, l Leadership) int64 {
	switch {
	case l.DiskFull:
		return resultsMin
	case l.StateBytesMax == 0:
		return math.MaxInt64
	}
	used, _ := store.StateBytes()
	free := l.StateBytesMax - (used - store.ResultsBytes())
	return max(free/4, l.StateBytesMax/64, resultsMin)
}

// forget keeps the results within ResultsMax. The previous release understands the command, so the way back to it stays open.
func (k *Keeper) forget() []byte {
	results := k.Store.ResultsBytes()
	if results <= resultsMin {
		return nil
	}
	l := k.Leadership()
	most := ResultsMax(k.Store, l)
	if l.Term == 0 || results <= most {
		return nil
	}
	command, _ := kv.Forget{Keep: uint32(min(most/4*3, math.MaxUint32))}.AppendBinary(nil) // never fails
	return command
}
