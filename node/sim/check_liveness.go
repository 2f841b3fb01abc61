package sim

import (
	"slices"
	"time"

	"raftlab/node/internal/driver"
	"raftlab/node/internal/format"
	"raftlab/raft"
)

// live is the state of the second phase of a run, in which a healed majority must make progress.
type live struct {
	core  []*simNode // the healed nodes
	rest  rest       // the fault at the other nodes
	began time.Duration
	until time.Duration
	done  int  // number of answered calls that began in the second phase
	wrote bool // at least one answered call was a write

	settled time.Duration // when the healed nodes first had equal states in the current term
	term    raft.Term     // the current term
}

// rest is the fault at the nodes outside the healed majority. The healed nodes must make progress in spite of this fault.
type rest uint8

const (
	off  rest = iota // the nodes are stopped
	deaf             // the nodes send messages but receive none
	hung             // the disks of the nodes hang, so a leader among these nodes must step down

	rests
)

const (
	liveWithin = 30 * time.Second // limit for the second phase; without a bug, it takes one or two seconds
	liveEvery  = 50 * time.Millisecond
	liveCalls  = 5 // number of client calls that must be answered in the second phase, with at least one write
)

func (l *live) answered() bool { return l.done >= liveCalls && l.wrote }

// heal begins the second phase: it ends all faults and starts every node that still has its data.
func (w *world) heal() {
	w.healing, w.churnTill, w.toppleTill, w.changesTill = true, 0, 0, 0
	w.tell("the faults end")
	w.narrate("the faults end")
	n := &w.network
	n.calm, n.lossy = true, 0
	clear(n.cut[:])
	clear(n.clogged[:])
	clear(n.delayed[:])
	clear(n.clientCut[:])
	for _, m := range w.members {
		m.fs.full, m.fs.failing, m.fs.cutAt = false, false, 0
		m.fs.Resize(0)
		if m.level != format.Latest {
			w.crash(m, false)
			w.install(m, format.Latest)
		}
		if m.up && m.writing && m.stuckTill > w.now {
			w.syncAt(m, w.now)
		}
		m.slowSync, m.stuckTill, m.drift, m.cutSend, m.cutInstall, m.endAtWrite = 0, 0, 100, 0, false, nil
		if m.up {
			w.resume(m)
			continue
		}
		if !m.lost { // the method replace starts the nodes that have lost their data, with an empty disk
			w.act(m, func() { w.start(m) })
		}
	}
	if w.failure == nil {
		w.later(w.plan.Loop+time.Millisecond, w.chooseCore) // the delay lets the leader first handle the membership changes in its inbox
	}
}

// chooseCore chooses a random majority. Only these nodes stay healed, and all nodes on older copies of their disks: such a node must
// catch up, but does not count towards the majority.
func (w *world) chooseCore() {
	if slices.ContainsFunc(w.members, func(m *simNode) bool { return m.up && m.driver != nil && m.driver.Removing() }) {
		w.later(w.plan.Tick, w.chooseCore) // the removal will change the members, or the leader will refuse it
		return
	}
	in := map[raft.ID]bool{}
	for _, m := range w.members {
		if !m.up && !m.lost { // the node stopped after the faults had ended, for example because of an earlier disk error
			w.act(m, func() { w.start(m) })
		}
		in[m.id] = m.up && w.hasItsData(m.id)
	}
	is := func(id raft.ID) bool { return in[id] }
	if len(w.configurations()) == 0 { // without a configuration, quorumOf would accept any set of nodes as a majority
		w.fail("members", "no node has a configuration: too many nodes lost their disks and returned with their old ids")
		return
	}
	out := func(id raft.ID) bool { return !in[id] }
	if !w.quorumOf(is, out) {
		w.tell("the second phase is skipped, because the faults destroyed a majority of %v", w.configurations())
		w.over = true
		return
	}
	rng := w.chance.faults
	spare := rng.IntN(len(w.members) + 1)
	for _, i := range rng.Perm(len(w.members)) {
		m := w.members[i]
		if spare == 0 || !in[m.id] {
			continue
		}
		if in[m.id] = false; !w.quorumOf(is, out) {
			in[m.id] = true
			continue
		}
		spare--
	}
	w.live.began, w.live.until = w.now, w.now+liveWithin
	w.live.rest = rest(rng.IntN(int(rests)))
	for _, m := range w.members {
		if in[m.id] || m.up && m.forgot && !m.excluded {
			w.live.core = append(w.live.core, m)
		} else {
			w.excludeFromCore(m)
		}
	}
	w.tell("%d nodes, %d of them healed", len(w.members), len(w.live.core))
	w.live.done, w.live.wrote = 0, false
	for _, c := range w.clients {
		c.leader = w.live.core[0].slot
		w.later(time.Millisecond, c.next)
	}
	w.later(liveEvery, w.checkProgress)
}

// excludeFromCore injects the fault w.live.rest at a node outside the healed majority.
func (w *world) excludeFromCore(m *simNode) {
	switch {
	case m.up && w.live.rest == hung: // clients still reach this node, because a leader notices its hung disk only when it gets a write
		m.stuckTill = w.live.until + time.Second // until the end of the run
		if m.role == raft.Leader {
			w.mark("healed-while-the-leader-disk-hangs")
		}
		return
	case m.up && w.live.rest == deaf:
		w.network.cutAll(func(_, to int) bool { return to == m.slot }, 1)
		w.mark("healed-beside-a-node-that-receives-nothing")
	default:
		w.crash(m, true)
		m.stopped = true
	}
	w.network.clientCut[m.slot] = 1
}

// checkProgress ends the run when the healed nodes agree, or when the time limit of the second phase is over.
func (w *world) checkProgress() {
	why := w.missing()
	if why == "" && w.undisturbed() {
		w.over = w.failure == nil
		return
	}
	if w.now > w.live.until {
		if why == "" {
			why = "elections did not stop"
		}
		w.fail("liveness", "%s, %v after the faults ended", why, liveWithin)
		return
	}
	w.later(liveEvery, w.checkProgress)
}

// undisturbed reports whether the cluster keeps its leader: the term has not changed for four election timeouts, or no running
// node has a reason to start an election. Isolated and removed nodes start elections again and again, but must not depose the
// leader. A late message from the first phase may still depose the leader once. The term must then stay the same for four more
// election timeouts.
func (w *world) undisturbed() bool {
	l := &w.live
	if term := w.leader().term; l.settled == 0 || term != l.term {
		l.settled, l.term = w.now, term
	}
	return w.now >= l.settled+4*w.electionTimeout() || !slices.ContainsFunc(w.members, w.disturbs)
}

// disturbs reports whether a node may start elections, because it receives no messages from a leader.
func (w *world) disturbs(m *simNode) bool {
	return m.up && (m.raft().Leader() == 0 || w.live.rest == deaf && !slices.Contains(w.live.core, m))
}

// snapshotDue reports whether a node has applied so many new entries that it must take a snapshot. While a leader sends a
// snapshot to another node, it need not take a new one because of the size of its log.
func (w *world) snapshotDue(m *simNode) bool {
	r, p := m.raft(), &w.plan
	latest := r.Snapshot()
	if p.Snapshot > 0 && r.Applied() >= latest.Index+raft.Index(p.Snapshot) {
		return true
	}
	if p.SnapshotBytes == 0 || slices.ContainsFunc(m.driver.Peers(), func(other driver.PeerStatus) bool { return other.State == raft.StateSnapshot }) {
		return false
	}
	added, before := 0, int64(0)
	for _, e := range r.Entries() {
		if e.Index > latest.Index && e.Index <= r.Applied() {
			added += len(e.Data)
		}
	}
	if file, size, err := m.snaps.Raw(latest); err == nil {
		before = size
		_ = file.Close()
	}
	return added >= p.SnapshotBytes && int64(added) > before
}

// missing returns the reason why the second phase cannot end yet, or an empty string.
func (w *world) missing() string {
	leader := leaderOf(w.live.core)
	if leader == nil {
		return "no leader was elected"
	}
	if !w.live.answered() {
		return "clients got too few responses, or no response to a write"
	}
	if len(w.ledger.lifetimes) > 0 {
		return "a key with a TTL has not expired"
	}
	r := leader.raft()
	if r.Committed() < w.history.acknowledged {
		return "the leader has not committed an acknowledged entry"
	}
	hash, index := leader.store.HashAt()
	for _, m := range w.live.core {
		at, member := leader.members.Find(m.id)
		if !member {
			continue
		}
		if !m.up {
			return "a healed node is down"
		}
		if m.raft().Unconfirmed() {
			return "the vote of a healed node with an older copy of its disk still does not count"
		}
		if m.raft().Leader() != leader.id {
			return "a healed node does not follow the leader"
		}
		if !m.driver.Status().CaughtUp { // a rolling update waits for this status after each restart
			return "a healed node does not report that it has caught up"
		}
		if w.snapshotDue(m) {
			return "a healed node does not take a new snapshot"
		}
		if m.unanswered > 0 {
			return "a healed node has not answered a request sent during the faults"
		}
		if at.Address != m.address {
			return "the configuration has an old address of a healed node"
		}
		if m.moves > 0 {
			w.mark("new-address-committed")
		}
		if other, i := m.store.HashAt(); i != index || other != hash {
			return "the healed nodes have different states"
		}
	}
	if index != r.Committed() || r.Committed() != r.LastIndex() {
		return "the leader has uncommitted or unapplied entries"
	}
	if slices.ContainsFunc(leader.members.Members, func(m raft.Member) bool {
		return m.Learner && slices.Contains(w.live.core, w.byID[m.ID]) && w.byID[m.ID].id == m.ID
	}) {
		return "a learner was not promoted"
	}
	return ""
}
