package sim

import (
	"slices"

	"raftlab/raft"
)

// This file has the checks of membership changes. They change only membership.agreed and the `observed` fields of the node.

// checkConfiguration checks a node that has just changed its configuration. The node must use the last configuration in its
// log. A committed configuration must not disappear, and a removed id must not return. A leader may promote only a learner that
// has all committed entries.
func (s *membership) checkConfiguration(m *node) {
	s.mark("configuration-checked")
	r := m.raft
	now := r.Configuration()
	if term, ok := r.TermAt(m.config.index); r.ConfigurationIndex() < m.config.index && (m.config.index <= m.committed || ok && term == m.config.term) {
		s.fail(lostChange, "%v uses the configuration of entry %d, but its log has a newer configuration in entry %d", m.id, r.ConfigurationIndex(), m.config.index)
	}
	if r.Role() == raft.Leader && m.role == raft.Leader && m.term == r.Term() && r.ConfigurationIndex() > m.config.index {
		s.checkChange(m)
	}

	for _, member := range now.Members {
		if slices.Contains(now.Removed, member.ID) {
			s.fail(zombieMember, "%v uses the configuration of entry %d, which contains the removed id %v", m.id, r.ConfigurationIndex(), member.ID)
		}
		if other, _ := now.FindAddress(member.Address); other.ID != member.ID {
			s.fail(unsafeChange, "%v uses the configuration of entry %d, in which %v and %v have the address %s", m.id, r.ConfigurationIndex(), other.ID, member.ID, member.Address)
		}
		before, known := m.config.Find(member.ID)
		if other := s.cluster.byID[member.ID]; r.Role() == raft.Leader && known && before.Learner && !member.Learner &&
			other.up && s.cluster.hasItsData(member.ID) && other.raft.DurableIndex() < m.committed {
			s.fail(unsafeChange, "%v promoted %v, which has entries up to %d; entries up to %d are committed", m.id, other.id, other.raft.DurableIndex(), m.committed)
		}
	}
}

// checkChange checks that a leader was allowed to begin a membership change. A leader may make only one change at a time, and
// must first commit an entry of its own term. Otherwise two majorities may have no voter in common (Ongaro, raft-dev 2015).
func (s *membership) checkChange(m *node) {
	s.mark("change-checked")
	r := m.raft
	if m.config.index > r.Committed() {
		s.fail(unsafeChange, "%v changed the members at entry %d before the change at entry %d was committed", m.id, r.ConfigurationIndex(), m.config.index)
	}
	if term, _ := r.TermAt(r.Committed()); term != r.Term() {
		s.fail(unsafeChange, "%v changed the members at entry %d before it had committed an entry of its term %d", m.id, r.ConfigurationIndex(), r.Term())
	}
}

// checkRemoved checks that no committed configuration contains an id that the operator has removed.
func (s *membership) checkRemoved() {
	s.mark("removed-stays-removed-checked")
	for _, member := range s.committed.Members {
		if s.removed[member.ID] {
			s.fail(zombieMember, "%v is a member again from entry %d on, although its removal had succeeded", member.ID, s.committed.index)
		}
	}
}

// checkAnsweredChange checks a membership change that a leader reports as done: the entry at the reported index must be
// committed and contain the change.
func (s *membership) checkAnsweredChange(m *node, change raft.Change, at raft.Index) {
	s.mark("answered-change-checked")
	if at > s.cluster.committed() || !slices.ContainsFunc(s.logged, func(t configured) bool { return t.index == at && hasChange(t.Configuration, change) }) {
		s.fail(lostChange, "%v reported success for %v %v at entry %d, but no committed entry has this change (last committed: %d)", m.id, change.Type, change.Member.ID, at, s.cluster.committed())
	}
}

// hasChange reports whether the change is already in effect in the configuration.
func hasChange(c raft.Configuration, change raft.Change) bool {
	m, found := c.Find(change.Member.ID)
	switch change.Type {
	case raft.Remove:
		return !found
	case raft.Promote:
		return found && !m.Learner
	}
	return found
}

// checkSameMembers checks that two nodes have the same members if their configurations come from the same committed entry. One node
// may have read this entry from its log, and the other node may have got the configuration from a snapshot.
func (s *membership) checkSameMembers(m *node) {
	m.compared.config, m.compared.snapshot = m.config.index, m.raft.Snapshot().Index
	first, known := s.agreed[m.config.index]
	if !known {
		s.agreed[m.config.index] = m.config.Configuration
		return
	}
	s.mark("same-members-checked")
	if !slices.Equal(first.Members, m.config.Members) || !slices.Equal(first.Removed, m.config.Removed) {
		s.fail(divergentMembers, "%v has the members %v from the committed entry %d, but another node had the members %v", m.id, m.config.Configuration, m.config.index, first)
	}
}

// checkCampaign checks that a node does not start an election after it has learned that its removal is committed, unless its
// log has entries that are perhaps not committed.
func (s *membership) checkCampaign(m *node) {
	s.mark("campaign-checked")
	r := m.raft
	if s.removed[m.id] {
		s.mark("removed-node-campaigns")
	}
	if _, member := r.Configuration().Find(m.id); !member && r.ConfigurationIndex() <= r.Committed() && r.LastIndex() == r.Committed() {
		s.fail(zombieMember, "%v started an election, although its removal at entry %d and all its other entries are committed", m.id, r.ConfigurationIndex())
	}
}

// checkLeaderIsMember runs after each tick. It checks that a removed leader steps down. At the first tick after the commit of
// its removal, the leader may append one more entry, and may then lead until this entry is committed.
func (s *membership) checkLeaderIsMember(m *node) {
	s.mark("leader-is-member-checked")
	r := m.raft
	term, _ := r.TermAt(r.Committed())
	switch {
	case r.Configuration().IsVoter(m.id) || r.Role() != raft.Leader || r.ConfigurationIndex() > r.Committed() || term != r.Term() || r.TransferTo() != 0:
		m.leadsUntil = 0
	case m.leadsUntil == 0:
		m.leadsUntil = r.LastIndex()
	case r.Committed() >= m.leadsUntil:
		s.fail(zombieMember, "%v is still the leader, although its removal at entry %d is committed", m.id, r.ConfigurationIndex())
	}
}
