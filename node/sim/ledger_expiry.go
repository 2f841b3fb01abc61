package sim

import (
	"time"

	"raftlab/node/internal/upkeep"
	"raftlab/raft"
)

// This file checks that keys expire neither early nor late. A tick is the command with which a leader advances the clock by which keys
// expire: see keepers. The checks change the ledger's list of ticks, and the lifetimes and keys of the model.

// toldTime is what the simulator knows about a tick without decoding it.
type toldTime struct {
	at      time.Duration
	term    raft.Term
	applied raft.Index
	number  int        // counts the ticks of all nodes
	index   raft.Index // of its entry, once it is applied
}

// expectTick records a tick that a node proposes now, in its term and after it has applied the given entry.
func (l *ledger) expectTick(command []byte, term raft.Term, applied raft.Index) {
	l.ticksSent++
	l.ticks[string(command)] = toldTime{at: l.clock.now, term: term, applied: applied, number: l.ticksSent}
}

// checkTick checks the keys that a tick has deleted and those that it has left, by the virtual time. It then deletes the same keys in the model.
func (l *ledger) checkTick(m replica, e raft.Entry, tick toldTime) {
	if tick.term != e.Term {
		l.mark("tick-of-a-deposed-leader")
	}

	tick.index = e.Index
	var gone []lifetime
	for i := range l.model.lifetimes {
		t := &l.model.lifetimes[i]
		t.ticks++
		if tick.term == e.Term && tick.applied >= t.index && tick.at > t.last.at {
			if tick.term == t.last.term && tick.number == t.last.number+1 && tick.applied >= t.last.index {
				t.counted += min(tick.at-t.last.at, upkeep.StepMax)
			} else if tick.term != t.last.term && t.counted > 0 {
				l.mark("time-of-a-key-went-on-after-an-election")
			}
			t.last = tick
		}
		switch _, exists, _ := m.Get(t.key); {
		case !exists && l.clock.now-t.written < t.ttl:
			l.fail(earlyExpiry, "entry %d deleted key %s only %v after its write in entry %d, but its TTL is %v", e.Index, t.key, l.clock.now-t.written, t.index, t.ttl)
		case !exists && time.Duration(t.ticks-1)*upkeep.StepMax < t.ttl:
			l.fail(earlyExpiry, "entry %d deleted key %s with TTL %v after only %d ticks, so a pause was counted",
				e.Index, t.key, t.ttl, t.ticks)
		case !exists:
			gone = append(gone, *t)
		case t.counted >= t.ttl:
			l.fail(lateExpiry, "the key %s from entry %d has the TTL %v, but still exists after entry %d, when leaders have counted %v", t.key, t.index, t.ttl, e.Index, t.counted)
		}
	}

	for _, t := range gone {
		l.mark("key-expired")
		l.model.write(t.key, version{index: e.Index, expired: true})
	}

	if m.Len() != l.model.present {
		l.fail(earlyExpiry, "entry %d deleted a key that has no TTL", e.Index)
	}
}
