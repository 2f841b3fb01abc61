package sim

import (
	"fmt"
	"time"

	"raftlab/node/internal/driver"
	"raftlab/node/internal/kv"
	"raftlab/raft"
)

// The fault Topple crashes or isolates each new leader soon after its election, at a commit or during a snapshot transfer.
// Most bugs in the handling of terms appear only if several leaders fail one after the other and leave entries on few
// nodes, as in Figure 8 of the Raft paper. Faults at random times cause this in only one of a thousand runs.

// These constants are bits of Fault.N for the fault Topple.
const (
	withFollowers   = 1 << iota // followers crash too, and the leader gets several requests to change the members
	duringSnapshots             // leaders also fail while they send a snapshot
	withWrites                  // leaders get many writes just before they fail
	toOneFollower               // the entries of most leaders reach only one follower
)

func (w *world) topples(how uint64) bool { return w.toppleHow&how != 0 }

// topple decides when a new leader fails: within an election timeout, at its next commit, or at its next snapshot transfer.
func (w *world) topple(m *simNode) {
	rng := w.chance.faults
	if w.topples(toOneFollower) && rng.IntN(4) > 0 {
		w.reachOneFollower(m)
		return
	}
	switch rng.IntN(4) {
	case 0, 1:
		w.requestRemovals(m, w.additionalChanges())
	case 2:
		if m.members.Voters() < w.plan.Members || w.topples(withFollowers) && len(w.members) < 2*w.plan.Members {
			w.addMember()
		}
	}
	if w.topples(withFollowers) && rng.IntN(3) == 0 {
		w.crashFollower(m)
	}
	if rng.IntN(3) == 0 {
		m.failAtCommit = true
		return
	}
	delay := w.electionTimeout() >> rng.IntN(12)        // the random shift makes short delays frequent
	if w.topples(duringSnapshots) && rng.IntN(2) == 0 { // if the leader sends no snapshot, it fails after the longer delay
		m.failAtTransfer, delay = true, 10*w.electionTimeout()
	}
	term := m.term
	w.laterFor(m, time.Duration(rng.Int64N(int64(delay)+1)), func() {
		if m.role == raft.Leader && m.term == term {
			w.failLeader(m)
		}
	})
}

// reachOneFollower gives many writes to a new leader, and cuts its links to all followers except one. The other nodes then elect
// a leader that lacks these entries. The old leader still runs, so it must answer the clients that wait for the writes.
func (w *world) reachOneFollower(m *simNode) {
	rng := w.chance.faults
	only, during := rng.IntN(len(w.members)), w.electionTimeout()+time.Duration(rng.Int64N(int64(w.electionTimeout())))
	w.tell("the entries of the leader %v reach only the node in slot %d for %v", m.id, only+1, during)
	w.faults[Mute]++
	w.cutFor(func(from, to int) bool { return from == m.slot && to != only }, during)
	w.addWrites(m, 1+rng.IntN(extraWritesMax))
	w.toppleAgain(m, during)
}

// toppleAgain calls topple after a delay if the node is still the leader.
func (w *world) toppleAgain(m *simNode, after time.Duration) {
	w.later(after, func() {
		if m.up && m.role == raft.Leader && w.toppleTill > w.now {
			w.topple(m)
		}
	})
}

// crashFollower causes a power failure at a random follower while it writes entries of the new leader.
func (w *world) crashFollower(leader *simNode) {
	rng := w.chance.faults
	if m := w.members[rng.IntN(len(w.members))]; m != leader {
		w.faults[Crash]++
		w.endFault(Fault{Kind: Crash, N: writing | rng.Uint64N(2)*failAgain, For: draw{rng}.between(time.Millisecond, w.electionTimeout())}, m)
	}
}

// additionalChanges returns how many membership changes a new leader gets in addition to the first one.
func (w *world) additionalChanges() uint64 {
	if !w.topples(withFollowers) {
		return 0
	}
	return w.chance.faults.Uint64N(3)
}

// changeDuringTransfer changes the members during a snapshot transfer. The snapshot then contains an old configuration.
func (w *world) changeDuringTransfer(from, to *simNode) {
	rng := w.chance.faults
	switch leader, other := w.leader(), w.members[rng.IntN(len(w.members))]; rng.IntN(4) {
	case 0:
		if leader != nil {
			w.requestRemovals(leader, 0)
		}
	case 1:
		if len(w.members) < 2*w.plan.Members {
			w.addMember()
		}
	case 2:
		f := Fault{Kind: Wipe, For: time.Millisecond}
		if other != from && other != to && other.up && w.memberFault(f, other) {
			w.faults[Wipe]++
		}
	}
}

// transferBegins runs when a snapshot transfer begins. During the fault Topple, the sender may fail during the transfer, and
// the receiver may fail when the snapshot has arrived.
func (w *world) transferBegins(from, to *simNode, travel time.Duration) {
	if w.changesTill > w.now {
		w.changeDuringTransfer(from, to)
	}
	if !w.topples(duringSnapshots) || w.toppleTill <= w.now {
		return
	}
	if w.chance.faults.IntN(3) == 0 {
		to.cutInstall, to.fs.downFor = true, draw{w.chance.faults}.between(time.Millisecond, w.electionTimeout())
	}
	if from.failAtTransfer && from.role == raft.Leader {
		from.failAtTransfer = false
		w.mark("leader-failed-as-it-sent-a-snapshot")
		w.laterFor(from, time.Duration(w.chance.faults.Int64N(int64(travel)+1)), func() { w.failLeader(from) })
	}
}

// addWritesBeforeFault gives many writes to a leader just before it fails, and may change the fault. A leader sends entries to
// its followers before its own disk has them. After the fault, perhaps only followers have these entries.
func (w *world) addWritesBeforeFault(m *simNode, f Fault) Fault {
	rng := w.chance.faults
	if rng.IntN(4) == 0 {
		return f
	}
	w.addWrites(m, 1+rng.IntN(extraWritesMax))
	switch {
	case f.Kind == Crash && rng.IntN(2) == 0:
		f.Kind, f.N = CrashSend, uint64(raft.MsgAppend)
	case f.Kind == Crash, f.Kind == Kill:
		f.N |= writing
	}
	return f
}

const extraWritesMax = 30

// addWrites proposes writes for which no client waits, with a key that no client uses.
func (w *world) addWrites(m *simNode, writes int) {
	for range writes {
		w.load.values++
		data := encoded(kv.Command{Op: kv.Put, Key: "pile", Value: fmt.Appendf(nil, "pile %d", w.load.values)})
		w.propose(m, data, func(driver.Applied, error) {})
	}
}

func (w *world) electionTimeout() time.Duration { return w.plan.Tick * time.Duration(w.plan.Election) }

// failLeader crashes or isolates a node for one to three election timeouts, so that another leader can be elected.
func (w *world) failLeader(m *simNode) {
	m.failAtCommit, m.failAtTransfer = false, false
	if w.healing {
		return
	}
	rng := w.chance.faults
	kinds := []FaultKind{Isolate, Isolate, Isolate, Mute, Crash, Kill}
	if w.topples(withFollowers) {
		kinds = append(kinds, Pause)
	}
	f := Fault{Kind: pick(draw{rng}, kinds...), For: w.electionTimeout() + time.Duration(rng.Int64N(2*int64(w.electionTimeout())))}
	if w.topples(withFollowers) && f.Kind != Pause {
		f.N = w.chance.faults.Uint64N(4)
	}
	if w.topples(withWrites) {
		f = w.addWritesBeforeFault(m, f)
	}
	w.tell("fault at the leader %v: %v", m.id, f)
	w.options.Picture.fault(m.slot, w.now, f)
	w.narrateFault(f, m)
	w.faults.count(f.Kind)
	switch f.Kind {
	case Isolate, Mute:
		w.networkFault(f, m)
	case Pause:
		w.timeFault(f, m)
	default:
		w.endFault(f, m)
	}
	w.toppleAgain(m, f.For)
}
