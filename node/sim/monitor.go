package sim

import (
	"bytes"
	"slices"

	"raftlab/node/internal/driver"
	"raftlab/raft"
	"raftlab/raft/rafttest"
)

// monitor looks at a node after each of its events, and checks what it sees against the other nodes. It changes only the `observed`
// fields of the nodes, and passes their configurations to membership.
type monitor struct {
	env
	cluster    *cluster
	membership *membership
	ledger     *ledger
	safety     *rafttest.Checker // checks the five properties of Figure 3 in the Raft paper

	onCommit func(leader *node) // a hook: the commit index of a leader has moved
	onRole   func(*node)        // a hook: the role or the term of a node has changed
}

// observed is the state of a process after its last event. During an event, Raft may be ahead of it.
type observed struct {
	role      raft.Role
	term      raft.Term
	committed raft.Index

	compared   struct{ config, snapshot raft.Index } // the configuration and the snapshot that checkSameMembers has checked last
	leadsUntil raft.Index                            // a removed leader must step down after the commit of this entry; zero for other nodes
}

// started records the role, the term and the configuration with which a node has started.
func (o *monitor) started(m *node) {
	r := m.raft
	m.role, m.term, m.committed = r.Role(), r.Term(), r.Committed()
	m.draw()
	o.membership.record(m)
}

// exiting records the last configuration of a node, just before its process exits.
func (o *monitor) exiting(m *node) {
	if m.driver != nil {
		o.membership.record(m)
	}
	o.safety.Down(m.id)
}

// handled checks Raft's safety properties after each event of a node, and records what the event has changed.
func (o *monitor) handled(m *node) {
	r := m.raft
	if err := o.safety.Observe(r); err != nil {
		o.fail(anomalyOfProperty(err), "%v", err)
		return
	}
	m.audit.checkDurable(r)
	o.checkCatchUp(m)
	if d := m.driver.Differences(); len(d) > 0 {
		o.fail(divergentState, "%v found that its state differs from the states of other nodes: %+v", m.id, d)
		return
	}
	if r.ConfigurationIndex() != m.config.index {
		o.membership.checkConfiguration(m)
	}

	if c := r.Committed(); c != m.committed {
		m.committed = c
		o.picture.committed(m.slot, o.clock.now, c)
		if r.Role() == raft.Leader {
			o.narrateCommit(r)
			o.onCommit(m)
		}
	}
	if role, term := r.Role(), r.Term(); role != m.role || term != m.term {
		o.recordRole(m, role, term)
	}
	o.membership.record(m)
}

// ticked runs after each tick of a node. It has the checks that would take too long after each event.
func (o *monitor) ticked(m *node) {
	o.membership.checkLeaderIsMember(m)
	o.checkTransportMembers(m)
	o.checkStatus(m, m.driver.Status())
}

func (o *monitor) recordRole(m *node, role raft.Role, term raft.Term) {
	if m.role == raft.Leader && term > m.term {
		o.mark("leader-saw-newer-term")
	}

	if role == raft.Candidate {
		for _, other := range o.cluster.nodes {
			if other != m && other.up && other.role == raft.Candidate && other.term == term {
				o.mark("election-split")
			}
		}
	}

	if role == raft.PreCandidate {
		o.membership.checkCampaign(m)
	}
	if role == raft.Leader {
		o.narrateRole(m.raft, "is elected")
	}

	m.role, m.term = role, term
	m.draw()
	o.onRole(m)
}

// checkCatchUp checks that a leader still has the entries after each snapshot that it sends. Only a full disk is a reason to drop them.
func (o *monitor) checkCatchUp(m *node) {
	r := m.raft
	if !o.plan.CatchUp || r.Role() != raft.Leader || m.droppedTail {
		return
	}

	for _, other := range m.config.Members {
		p, _ := r.Progress(other.ID)
		if p.State != raft.StateSnapshot || p.Next > r.Snapshot().Index {
			continue
		}
		o.mark("snapshot-taken-during-a-transfer")
		if p.Next < r.FirstIndex() {
			o.fail(compactedTooEarly, "%v sends %v a snapshot up to entry %d, but its log begins only at entry %d", m.id, other.ID, p.Next-1, r.FirstIndex())
		}
	}
}

// checkTransportMembers checks that the transport has the members of Raft's configuration, from which the driver derives them. A leader
// can replace a configuration by another one at the same log index.
func (o *monitor) checkTransportMembers(m *node) {
	o.mark("transport-members-checked")
	members := m.raft.Configuration().Members

	n, equal := 0, true
	for _, member := range members {
		if member.ID != m.id {
			equal = equal && n < len(m.others) && m.others[n] == member
			n++
		}
	}
	if !equal || n < len(m.others) {
		o.fail(divergentMembers, "the transport of %v has the members %v, but Raft has the configuration %v", m.id, m.others, members)
	}
}

// checkStatus checks that the status of the driver says what Raft says. The HTTP server decides by it, for example whether a member
// exists and where the leader is.
func (o *monitor) checkStatus(m *node, s driver.Status) {
	r := m.raft
	c := r.Configuration()
	self, _ := c.Find(m.id)
	leader, _ := c.Find(r.Leader())
	switch {
	case s.ConfigurationIndex != r.ConfigurationIndex() || !slices.Equal(s.Configuration.Members, c.Members) || !slices.Equal(s.Configuration.Removed, c.Removed):
		o.fail(staleStatus, "the status of %v has the configuration %v of entry %d, but Raft has %v of entry %d", m.id, s.Configuration, s.ConfigurationIndex, c, r.ConfigurationIndex())
	case s.Role != r.Role() || s.Term != r.Term() || s.Leader != r.Leader() || s.LeaderAddress != leader.Address || s.Learner != self.Learner ||
		s.Commit != r.Committed() || s.Last != r.LastIndex() || s.Applied > r.Committed():
		o.fail(staleStatus, "the status of %v is %+v, but Raft is %v in term %d, follows %v, and has committed %d of %d entries", m.id, s, r.Role(), r.Term(), r.Leader(), r.Committed(), r.LastIndex())
	}
}

// checkRefused checks that no log has an uncommitted entry with a refused command. The next leader could commit this entry.
func (o *monitor) checkRefused(by *node, command []byte) {
	o.mark("refused-command-checked")
	l := o.ledger
	if l.proposed[string(command)] > 0 { // the client has repeated the command
		return
	}

	for _, m := range o.cluster.nodes {
		if !m.up || m.driver == nil {
			continue
		}
		r := m.raft
		if term, ok := r.TermAt(l.last()); ok && term != l.agreed[l.last()].term { // this log contradicts a committed entry, so its end is never committed
			continue
		}
		for i := o.cluster.committed() + 1; i <= r.LastIndex(); i++ {
			if e, ok := r.EntryAt(i); ok && bytes.Equal(e.Data, command) {
				o.fail(rejectedTooEarly, "%v reported that a command definitely failed, but %v can still commit it at entry %d", by.id, m.id, i)
			}
		}
	}
}
