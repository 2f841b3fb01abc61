package sim

import (
	"slices"

	"raftlab/node/internal/driver"
	"raftlab/raft"
)

// checkConfiguration checks a node that has just changed its configuration. The node must use the last configuration in its
// log. A committed configuration must not disappear, and a removed id must not return. A leader may promote only a learner that
// has all committed entries.
func (w *world) checkConfiguration(m *simNode) {
	w.mark("configuration-checked")
	r := m.raft()
	now := r.Configuration()
	if term, ok := r.TermAt(m.since); r.ConfigurationIndex() < m.since && (m.since <= m.committed || ok && term == m.sinceTerm) {
		w.fail("members", "%v uses the configuration of entry %d, but its log has a newer configuration in entry %d", m.id, r.ConfigurationIndex(), m.since)
	}
	if r.Role() == raft.Leader && m.role == raft.Leader && m.term == r.Term() && r.ConfigurationIndex() > m.since {
		w.checkChange(m)
	}
	for _, member := range now.Members {
		if slices.Contains(now.Removed, member.ID) {
			w.fail("members", "%v uses the configuration of entry %d, which contains the removed id %v", m.id, r.ConfigurationIndex(), member.ID)
		}
		if other, _ := now.FindAddress(member.Address); other.ID != member.ID {
			w.fail("members", "%v uses the configuration of entry %d, in which %v and %v have the address %s", m.id, r.ConfigurationIndex(), other.ID, member.ID, member.Address)
		}
		before, known := m.members.Find(member.ID)
		if other := w.byID[member.ID]; r.Role() == raft.Leader && known && before.Learner && !member.Learner &&
			other.up && w.hasItsData(member.ID) && other.raft().DurableIndex() < m.committed {
			w.fail("members", "%v promoted %v, which has entries up to %d; entries up to %d are committed", m.id, other.id, other.raft().DurableIndex(), m.committed)
		}
	}
}

// checkChange checks that a leader was allowed to begin a membership change. A leader may make only one change at a time, and
// must first commit an entry of its own term. Otherwise two majorities may have no voter in common (Ongaro, raft-dev 2015).
func (w *world) checkChange(m *simNode) {
	w.mark("change-checked")
	r := m.raft()
	if m.since > r.Committed() {
		w.fail("members", "%v changed the members at entry %d before the change at entry %d was committed", m.id, r.ConfigurationIndex(), m.since)
	}
	if term, _ := r.TermAt(r.Committed()); term != r.Term() {
		w.fail("members", "%v changed the members at entry %d before it had committed an entry of its term %d", m.id, r.ConfigurationIndex(), r.Term())
	}
}

// checkRemoved checks that no committed configuration contains an id that the operator has removed.
func (w *world) checkRemoved() {
	w.mark("removed-stays-removed-checked")
	for _, member := range w.operator.committed.Members {
		if w.operator.removed[member.ID] {
			w.fail("members", "%v is a member again from entry %d on, although its removal had succeeded", member.ID, w.operator.committedAt)
		}
	}
}

// checkAnsweredChange checks a membership change that a leader reports as done: the entry at the reported index must be
// committed and contain the change.
func (w *world) checkAnsweredChange(m *simNode, change raft.Change, at raft.Index) {
	w.mark("answered-change-checked")
	if at > w.watch.Committed() || !slices.ContainsFunc(w.operator.logged, func(t configured) bool { return t.index == at && hasChange(t.of, change) }) {
		w.fail("members", "%v reported success for %v %v at entry %d, but no committed entry has this change (last committed: %d)", m.id, change.Type, change.Member.ID, at, w.watch.Committed())
	}
}

// checkCampaign checks that a node does not start an election after it has learned that its removal is committed, unless its
// log has entries that are perhaps not committed.
func (w *world) checkCampaign(m *simNode) {
	w.mark("campaign-checked")
	r := m.raft()
	if w.operator.removed[m.id] {
		w.mark("removed-node-campaigns")
	}
	if _, member := r.Configuration().Find(m.id); !member && r.ConfigurationIndex() <= r.Committed() && r.LastIndex() == r.Committed() {
		w.fail("members", "%v started an election, although its removal at entry %d and all its other entries are committed", m.id, r.ConfigurationIndex())
	}
}

// checkLeaderIsMember runs after each tick. It checks that a removed leader steps down. At the first tick after the commit of
// its removal, the leader may append one more entry, and may then lead until this entry is committed.
func (w *world) checkLeaderIsMember(m *simNode) {
	w.mark("leader-is-member-checked")
	r := m.raft()
	term, _ := r.TermAt(r.Committed())
	switch {
	case r.Configuration().IsVoter(m.id) || r.Role() != raft.Leader || r.ConfigurationIndex() > r.Committed() || term != r.Term() || r.TransferTo() != 0:
		m.leadsUntil = 0
	case m.leadsUntil == 0:
		m.leadsUntil = r.LastIndex()
	case r.Committed() >= m.leadsUntil:
		w.fail("members", "%v is still the leader, although its removal at entry %d is committed", m.id, r.ConfigurationIndex())
	}
}

// checkTransportMembers runs after each tick. The driver derives the members of the transport from Raft's configuration, so both must be
// equal. A leader can replace a configuration by another one at the same log index.
func (w *world) checkTransportMembers(m *simNode) {
	w.mark("transport-members-checked")
	n := 0
	for _, member := range m.raft().Configuration().Members {
		if member.ID == m.id {
			continue
		}
		if n >= len(m.others) || m.others[n] != member {
			w.fail("members", "the transport of %v has the members %v, but Raft has the configuration %v", m.id, m.others, m.raft().Configuration().Members)
			return
		}
		n++
	}
	if n < len(m.others) {
		w.fail("members", "the transport of %v has the members %v, but Raft has the configuration %v", m.id, m.others, m.raft().Configuration().Members)
	}
}

// checkStatus runs after each tick. The HTTP server decides by the status of the driver, for example whether a member exists and where the
// leader is. The status must therefore say what Raft says.
func (w *world) checkStatus(m *simNode, s driver.Status) {
	r := m.raft()
	c := r.Configuration()
	self, _ := c.Find(m.id)
	leader, _ := c.Find(r.Leader())
	switch {
	case s.ConfigurationIndex != r.ConfigurationIndex() || !slices.Equal(s.Configuration.Members, c.Members) || !slices.Equal(s.Configuration.Removed, c.Removed):
		w.fail("members", "the status of %v has the configuration %v of entry %d, but Raft has %v of entry %d", m.id, s.Configuration, s.ConfigurationIndex, c, r.ConfigurationIndex())
	case s.Role != r.Role() || s.Term != r.Term() || s.Leader != r.Leader() || s.LeaderAddress != leader.Address || s.Learner != self.Learner ||
		s.Commit != r.Committed() || s.Last != r.LastIndex() || s.Applied > r.Committed():
		w.fail("members", "the status of %v is %+v, but Raft is %v in term %d, follows %v, and has committed %d of %d entries", m.id, s, r.Role(), r.Term(), r.Leader(), r.Committed(), r.LastIndex())
	}
}

// checkTransfer checks that the target of a leadership transfer has all entries of the leader. A target with a shorter log
// cannot win the election and only disrupts the leader.
func (w *world) checkTransfer(from, to *simNode, message *raft.Message) {
	w.mark("transfer-checked")
	if from.raft().Term() != message.Term { // the sender has stepped down, and its log may have changed
		return
	}
	if to.up && w.hasItsData(message.To) && to.driver != nil && to.raft().LastIndex() < from.raft().LastIndex() {
		w.fail("transfer", "%v transferred leadership to %v, which has entries only up to %d; the leader's last entry is %d", from.id, to.id, to.raft().LastIndex(), from.raft().LastIndex())
	}
}

// checkSameMembers checks that two nodes have the same members if their configurations come from the same committed entry. One node
// may have read this entry from its log, and the other node may have got the configuration from a snapshot.
func (w *world) checkSameMembers(m *simNode) {
	m.agreed.members, m.agreed.snapshot = m.since, m.raft().Snapshot().Index
	o := &w.operator
	first, known := o.agreed[m.since]
	if !known {
		o.agreed[m.since] = m.members
		return
	}
	w.mark("same-members-checked")
	if !slices.Equal(first.Members, m.members.Members) || !slices.Equal(first.Removed, m.members.Removed) {
		w.fail("members", "%v has the members %v from the committed entry %d, but another node had the members %v", m.id, m.members, m.since, first)
	}
}

// checkConfirmedEntries checks that a follower's reply confirms only entries that are also in the leader's log. After a wrong
// confirmation, the leader could commit an entry that no majority has.
func (w *world) checkConfirmedEntries(from, to *simNode, message *raft.Message) {
	if !to.up || to.driver == nil || from.driver == nil {
		return
	}
	leader, follower := to.raft(), from.raft()
	if leader.Role() != raft.Leader || leader.Term() != message.Term || follower.Term() != message.Term {
		return
	}
	w.mark("confirmed-entries-checked")
	have, ok := follower.TermAt(message.Index)
	want, known := leader.TermAt(message.Index)
	if message.Index > leader.LastIndex() || ok && known && have != want {
		w.fail("match", "%v confirmed entry %d to the leader %v, but the entry has term %d on the follower and term %d on the leader", from.id, message.Index, to.id, have, want)
	}
}
