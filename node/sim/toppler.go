package sim

import (
	"time"

	"raftlab/raft"
)

// toppler carries out the faults Topple and Churn, which react to the cluster: they strike soon after an election, at a commit or
// during a snapshot transfer. Most bugs in the handling of terms appear only if several leaders fail one after the other and leave
// entries on few nodes, as in Figure 8 of the Raft paper. Faults at random times cause this in only one of a thousand runs.
//
// The toppler owns the decision when to strike. It strikes through the network, the operator and the other faults.
type toppler struct {
	env
	rng       dice
	cluster   *cluster
	network   *network
	operator  *operator
	workload  *workload
	processes *processFaults
	disks     *diskFaults

	till      deadlines
	how       uint64         // Fault.N of the fault Topple
	churnMore uint64         // during Churn, each new leader gets requests for 1+churnMore membership changes
	failAt    [slotsMax]step // by slot: the step at which a leader will fail
}

// deadlines are the ends of the faults. `changes` belongs to Churn with the parameter duringTransfers.
type deadlines struct{ topple, churn, changes time.Duration }

// step selects the steps of a leader at which it fails.
type step struct{ commit, transfer bool }

// These constants are bits of Fault.N for the fault Topple.
const (
	withFollowers   = 1 << iota // followers crash too, and the leader gets several requests to change the members
	duringSnapshots             // leaders also fail while they send a snapshot
	withWrites                  // leaders get many writes just before they fail
	toOneFollower               // the entries of most leaders reach only one follower
)

// If Fault.N has the bit duringTransfers, the fault Churn changes members whenever a snapshot transfer begins.
const duringTransfers = 1 << 2

// begin injects Topple or Churn.
func (t *toppler) begin(f Fault) {
	end := t.clock.now + f.For
	switch {
	case f.Kind == Topple:
		t.till.topple, t.how = end, f.N
		if leader := t.cluster.leader(); leader != nil {
			t.topple(leader)
		}
	case f.N&duringTransfers != 0:
		t.till.changes = end
	default:
		t.till.churn, t.churnMore = end, f.N
	}
}

// roleChanged plans the faults for a node that has a new role or term, if it is now the leader.
func (t *toppler) roleChanged(m *node) {
	if m.role == raft.Leader && t.till.churn > t.clock.now {
		t.operator.requestRemovals(m, t.churnMore)
	}
	t.failAt[m.slot] = step{}
	t.toppleIfLeader(m)
}

// committed makes a leader fail right after its commit index has moved, if that was planned.
func (t *toppler) committed(m *node) {
	if t.failAt[m.slot].commit {
		t.mark("leader-failed-as-it-committed")
		m.later(0, func() { t.failLeader(m) }) // the leader fails before another node learns the new commit index
	}
}

func (t *toppler) toppleIfLeader(m *node) {
	if m.up && m.role == raft.Leader && t.till.topple > t.clock.now {
		t.topple(m)
	}
}

// toppleAgain calls topple after a delay if the node is still the leader.
func (t *toppler) toppleAgain(m *node, after time.Duration) {
	t.clock.later(after, func() { t.toppleIfLeader(m) })
}

// transferBegins runs when a snapshot transfer begins. During the fault Topple, the sender may fail during the transfer, and
// the receiver may fail when the snapshot has arrived.
func (t *toppler) transferBegins(from, to *node, travel time.Duration) {
	if t.till.changes > t.clock.now {
		t.changeDuringTransfer(from, to)
	}
	if !t.topples(duringSnapshots) || t.till.topple <= t.clock.now {
		return
	}
	if t.rng.oneIn(3) {
		t.processes.crashAtInstall(to, t.rng.between(time.Millisecond, t.plan.electionTimeout()))
	}

	if t.failAt[from.slot].transfer && from.role == raft.Leader {
		t.failAt[from.slot].transfer = false
		t.mark("leader-failed-as-it-sent-a-snapshot")
		from.later(t.rng.upTo(travel), func() { t.failLeader(from) })
	}
}

func (t *toppler) topples(how uint64) bool { return t.how&how != 0 }

// topple decides when a new leader fails: within an election timeout, at its next commit, or at its next snapshot transfer.
func (t *toppler) topple(m *node) {
	rng := t.rng
	if t.topples(toOneFollower) && rng.IntN(4) > 0 {
		t.reachOneFollower(m)
		return
	}

	switch rng.IntN(4) {
	case 0, 1:
		t.operator.requestRemovals(m, t.additionalChanges())
	case 2:
		if m.config.Voters() < t.plan.Members || t.topples(withFollowers) && len(t.cluster.nodes) < 2*t.plan.Members {
			t.operator.addMember()
		}
	}

	if t.topples(withFollowers) && rng.oneIn(3) {
		t.crashFollower(m)
	}
	if rng.oneIn(3) {
		t.failAt[m.slot].commit = true
		return
	}

	delay := t.plan.electionTimeout() >> rng.IntN(12) // the random shift makes short delays frequent
	if t.topples(duringSnapshots) && rng.oneIn(2) {   // if the leader sends no snapshot, it fails after the longer delay
		t.failAt[m.slot].transfer, delay = true, 10*t.plan.electionTimeout()
	}

	term := m.term
	m.later(rng.upTo(delay), func() {
		if m.role == raft.Leader && m.term == term {
			t.failLeader(m)
		}
	})
}

// reachOneFollower gives many writes to a new leader, and cuts its links to all followers except one. The other nodes then elect
// a leader that lacks these entries. The old leader still runs, so it must answer the clients that wait for the writes.
func (t *toppler) reachOneFollower(m *node) {
	only, during := t.rng.IntN(len(t.cluster.nodes)), t.plan.electionTimeout()+t.rng.below(t.plan.electionTimeout())
	t.tell("the entries of the leader %v reach only the node in slot %d for %v", m.id, only+1, during)
	t.faults[Mute]++
	t.network.cutFor(during, func(from, to int) bool { return from == m.slot && to != only })
	t.workload.addWrites(m, 1+t.rng.IntN(extraWritesMax))
	t.toppleAgain(m, during)
}

// crashFollower causes a power failure at a random follower while it writes entries of the new leader.
func (t *toppler) crashFollower(leader *node) {
	if m := t.cluster.random(t.rng); m != leader {
		t.faults[Crash]++
		t.processes.end(Fault{Kind: Crash, N: writing | t.rng.Uint64N(2)*failAgain, For: t.rng.between(time.Millisecond, t.plan.electionTimeout())}, m)
	}
}

// additionalChanges returns how many membership changes a new leader gets in addition to the first one.
func (t *toppler) additionalChanges() uint64 {
	if !t.topples(withFollowers) {
		return 0
	}
	return t.rng.Uint64N(3)
}

// changeDuringTransfer changes the members during a snapshot transfer. The snapshot then contains an old configuration.
func (t *toppler) changeDuringTransfer(from, to *node) {
	switch leader, other := t.cluster.leader(), t.cluster.random(t.rng); t.rng.IntN(4) {
	case 0:
		if leader != nil {
			t.operator.requestRemovals(leader, 0)
		}
	case 1:
		if len(t.cluster.nodes) < 2*t.plan.Members {
			t.operator.addMember()
		}
	case 2:
		if other != from && other != to && other.up && t.disks.wipe(other, time.Millisecond) {
			t.faults[Wipe]++
		}
	}
}

// addWritesBeforeFault gives many writes to a leader just before it fails, and may change the fault. A leader sends entries to
// its followers before its own disk has them. After the fault, perhaps only followers have these entries.
func (t *toppler) addWritesBeforeFault(m *node, f Fault) Fault {
	if t.rng.oneIn(4) {
		return f
	}
	t.workload.addWrites(m, 1+t.rng.IntN(extraWritesMax))
	switch {
	case f.Kind == Crash && t.rng.oneIn(2):
		f.Kind, f.N = CrashSend, uint64(raft.MsgAppend)
	case f.Kind == Crash, f.Kind == Kill:
		f.N |= writing
	}
	return f
}

const extraWritesMax = 30

// failLeader crashes or isolates a node for one to three election timeouts, so that another leader can be elected.
func (t *toppler) failLeader(m *node) {
	t.failAt[m.slot] = step{}
	if t.clock.healing {
		return
	}

	kinds := []FaultKind{Isolate, Isolate, Isolate, Mute, Crash, Kill}
	if t.topples(withFollowers) {
		kinds = append(kinds, Pause)
	}

	f := Fault{Kind: pick(t.rng, kinds...), For: t.plan.electionTimeout() + t.rng.below(2*t.plan.electionTimeout())}
	if t.topples(withFollowers) && f.Kind != Pause {
		f.N = t.rng.Uint64N(4)
	}
	if t.topples(withWrites) {
		f = t.addWritesBeforeFault(m, f)
	}

	t.tell("fault at the leader %v: %v", m.id, f)
	t.fault(f, m, t.cluster.nodes)
	switch f.Kind {
	case Isolate, Mute:
		t.network.partition(f, m.slot)
	case Pause:
		t.processes.distortTime(f, m)
	default:
		t.processes.end(f, m)
	}
	t.toppleAgain(m, f.For)
}
