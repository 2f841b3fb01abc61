// Package upkeep decides on the commands that a leader proposes by itself: the ticks that let keys expire, and the command that frees the
// remembered results of transactions. It has no goroutine and no clock, so the server and the simulator run the same code.
package upkeep

import (
	"math"
	"time"

	"raftlab/node/format"
	"raftlab/node/kv"
	"raftlab/raft"
)

const (
	// Every is the time between two calls of Keeper.Next. A key waits up to this long for the start of its time, and again at its end.
	Every = 100 * time.Millisecond
	// recordEvery is the longest time without a tick while keys have a TTL. The next leader loses the time since the last tick.
	recordEvery = 400 * time.Millisecond
	// resultsMin is the memory of remembered results that is never worth a command.
	resultsMin = 1 << 20
)

// Leadership describes the node of a Keeper.
type Leadership struct {
	Term          raft.Term    // the term that the node leads; 0 if it is not the leader
	StateBytesMax int64        // 0: no limit
	Level         format.Level // the highest that the cluster has used
}

// Keeper belongs to one running node.
type Keeper struct {
	Store *kv.Store
	// Now reads a monotonic clock of this node, with any origin.
	Now        func() time.Duration
	Leadership func() Leadership

	term   raft.Term     // for which offset is valid
	offset time.Duration // the clock of the store is Now plus offset
	forgot bool          // the last command was a kv.Forget
}

// Next returns the command that the node must propose now, or nil. If `more` is true, call Next again as soon as the command is applied.
func (k *Keeper) Next() (command []byte, more bool) {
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
	now := k.Now() // after Timers, so that it is later than every write and tick in there
	if k.term != timers.At.Term {
		k.term, k.offset = timers.At.Term, timers.Now-now
	}
	now += k.offset
	over := timers.Next != 0 && timers.Next <= now
	if !over && !timers.Waiting && now-timers.Now < recordEvery {
		return nil, false
	}
	command, _ = kv.Tick{Term: k.term, Now: now, Applied: timers.At.Index}.AppendBinary(nil) // the time is not negative
	return command, over || timers.Backlog
}

// forget frees results only if they are about to keep out writes. It waits until a client has used the level of the command, because this
// level ends the way back to the previous release.
func (k *Keeper) forget() []byte {
	results := k.Store.ResultsBytes()
	if results <= resultsMin {
		return nil
	}
	l := k.Leadership()
	used, _ := k.Store.StateBytes()
	if l.Term == 0 || l.Level < format.Expiry || l.StateBytesMax == 0 || used < l.StateBytesMax/10*8 || results < l.StateBytesMax/4 {
		return nil
	}
	command, _ := kv.Forget{Keep: uint32(min(l.StateBytesMax/8, math.MaxUint32))}.AppendBinary(nil) // never fails
	return command
}
