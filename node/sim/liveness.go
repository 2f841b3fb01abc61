package sim

import (
	"cmp"
	"slices"
	"time"

	"raftlab/node/internal/driver"
	"raftlab/raft"
)

// liveness runs the second phase. It chooses a majority as the core of the cluster, hinders all other nodes, and checks that the core
// makes progress. Beside its own fields, it changes cluster.core and the hindered nodes and links, and it ends the run.
type liveness struct {
	env
	rng        dice
	cluster    *cluster
	membership *membership
	network    *network
	workload   *workload
	model      *model

	rest    rest          // the fault at the nodes outside the core
	until   time.Duration // the time limit
	term    raft.Term     // the current term
	settled time.Duration // when the healed nodes first had equal states in this term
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
)

// begin runs when the faults have ended. Its delay lets the leader first handle the membership changes in its inbox.
func (l *liveness) begin() { l.clock.later(l.plan.Loop+time.Millisecond, l.chooseCore) }

// chooseCore chooses a random majority. Only these nodes stay healed, and all nodes on older copies of their disks: such a node must
// catch up, but does not count towards the majority.
func (l *liveness) chooseCore() {
	if slices.ContainsFunc(l.cluster.nodes, func(m *node) bool { return m.up && m.driver != nil && m.driver.Removing() }) {
		l.clock.later(l.plan.Tick, l.chooseCore) // the removal will change the members, or the leader will refuse it
		return
	}

	in := map[raft.ID]bool{}
	for _, m := range l.cluster.nodes {
		if !m.up && !m.lost { // the node stopped after the faults had ended, for example because of an earlier disk error
			m.start()
		}
		in[m.id] = m.up && l.cluster.hasItsData(m.id)
	}

	if len(l.membership.configurations()) == 0 { // without a configuration, quorumOf would accept any set of nodes as a majority
		l.fail(lostChange, "no node has a configuration: too many nodes lost their disks and returned with their old ids")
		return
	}

	hasQuorum := func() bool {
		return l.membership.quorumOf(func(id raft.ID) bool { return in[id] }, func(id raft.ID) bool { return !in[id] })
	}
	if !hasQuorum() {
		l.tell("the second phase is skipped, because the faults destroyed a majority of %v", l.membership.configurations())
		l.clock.over = true
		return
	}

	spare := l.rng.IntN(len(l.cluster.nodes) + 1)
	for _, i := range l.rng.Perm(len(l.cluster.nodes)) {
		m := l.cluster.nodes[i]
		if spare == 0 || !in[m.id] {
			continue
		}
		in[m.id] = false
		if hasQuorum() {
			spare--
		} else {
			in[m.id] = true
		}
	}

	l.until = l.clock.now + liveWithin
	l.rest = rest(l.rng.IntN(int(rests)))
	for _, m := range l.cluster.nodes {
		if in[m.id] || m.up && m.forgot && !m.excluded {
			l.cluster.core = append(l.cluster.core, m)
		} else {
			l.excludeFromCore(m)
		}
	}

	l.tell("%d nodes, %d of them healed", len(l.cluster.nodes), len(l.cluster.core))
	l.workload.resume()
	l.clock.later(liveEvery, l.checkProgress)
}

// excludeFromCore injects the fault `rest` at a node outside the healed majority.
func (l *liveness) excludeFromCore(m *node) {
	switch {
	case m.up && l.rest == hung: // clients still reach this node, because a leader notices its hung disk only when it gets a write
		m.stuckTill = l.until + time.Second // until the end of the run
		if m.role == raft.Leader {
			l.mark("healed-while-the-leader-disk-hangs")
		}
		return
	case m.up && l.rest == deaf:
		l.network.cutAll(func(_, to int) bool { return to == m.slot }, 1)
		l.mark("healed-beside-a-node-that-receives-nothing")
	default:
		m.crash(true)
		m.stopped = true
	}
	l.network.clientCut[m.slot] = 1
}

// checkProgress ends the run when the healed nodes agree, or when the time limit of the second phase is over.
func (l *liveness) checkProgress() {
	why := l.missing()
	if why == "" && l.undisturbed() {
		l.clock.over = true
		return
	}

	if l.clock.now > l.until {
		l.fail(unavailable, "%s, %v after the faults ended", cmp.Or(why, "elections did not stop"), liveWithin)
		l.failure.NodeError = quoteRepeatedError(l.cluster.core, l.clock.now)
		return
	}
	l.clock.later(liveEvery, l.checkProgress)
}

// undisturbed reports whether the cluster keeps its leader: the term has not changed for four election timeouts, or no running
// node has a reason to start an election. Isolated and removed nodes start elections again and again, but must not depose the
// leader. A late message from the first phase may still depose the leader once. The term must then stay the same for four more
// election timeouts.
func (l *liveness) undisturbed() bool {
	if term := l.cluster.leader().term; l.settled == 0 || term != l.term {
		l.settled, l.term = l.clock.now, term
	}
	return l.clock.now >= l.settled+4*l.plan.electionTimeout() || !slices.ContainsFunc(l.cluster.nodes, l.disturbs)
}

// disturbs reports whether a node may start elections, because it receives no messages from a leader.
func (l *liveness) disturbs(m *node) bool {
	return m.up && (m.raft.Leader() == 0 || l.rest == deaf && !slices.Contains(l.cluster.core, m))
}

// missing returns the reason why the second phase cannot end yet, or an empty string.
func (l *liveness) missing() string {
	leader := leaderOf(l.cluster.core)
	if leader == nil {
		return "no leader was elected"
	}
	if !l.workload.served() {
		return "clients got too few responses, or no response to a write"
	}
	if len(l.model.lifetimes) > 0 {
		return "a key with a TTL has not expired"
	}

	r := leader.raft
	if r.Committed() < l.workload.history.acknowledged {
		return "the leader has not committed an acknowledged entry"
	}

	for _, m := range l.cluster.core {
		if why := l.lag(m, leader); why != "" {
			return m.id.String() + " " + why
		}
	}

	_, index := leader.store.HashAt()
	if index != r.Committed() || r.Committed() != r.LastIndex() {
		return "the leader has uncommitted or unapplied entries"
	}

	if slices.ContainsFunc(leader.config.Members, func(m raft.Member) bool {
		return m.Learner && slices.Contains(l.cluster.core, l.cluster.current(m.ID))
	}) {
		return "a learner was not promoted"
	}
	return ""
}

// lag returns the way in which a healed node is behind the leader, or an empty string.
func (l *liveness) lag(m, leader *node) string {
	at, isMember := leader.config.Find(m.id)
	switch {
	case !isMember:
		return ""
	case !m.up:
		return "is down"
	case m.raft.Unconfirmed():
		return "runs on an older copy of its disk, and its vote still does not count"
	case m.raft.Leader() != leader.id:
		return "does not follow the leader"
	case !m.driver.Status().CaughtUp: // a rolling update waits for this status after each restart
		return "does not report that it has caught up"
	case l.snapshotDue(m):
		return "does not take a new snapshot"
	case m.unanswered > 0:
		return "has not answered a request sent during the faults"
	case at.Address != m.address:
		return "has an old address in the configuration"
	case m.moves > 0:
		l.mark("new-address-committed")
	}

	hash, index := leader.store.HashAt()
	if other, i := m.store.HashAt(); i != index || other != hash {
		return "and the leader have different states"
	}
	return ""
}

// snapshotDue reports whether a node has applied so many new entries that it must take a snapshot. While a leader sends a
// snapshot to another node, it need not take a new one because of the size of its log.
func (l *liveness) snapshotDue(m *node) bool {
	r, p := m.raft, l.plan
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
