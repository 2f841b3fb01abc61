package sim

import (
	"slices"

	"raftlab/raft"
)

// membership knows every configuration that a node has had, and which of them are committed. From these, it tells which disks and
// members the cluster can lose without losing a committed entry. Beside itself, it changes only node.config and node.observed.
type membership struct {
	env
	cluster *cluster

	logged    []configured                      // every configuration that was ever in the log of a node
	committed configured                        // the last committed configuration
	agreed    map[raft.Index]raft.Configuration // committed configurations, by the index of their entry
	removed   map[raft.ID]bool                  // the ids whose removal a leader has confirmed to the operator
}

// configured is a configuration with the position of its entry.
type configured struct {
	index raft.Index
	term  raft.Term
	raft.Configuration
}

func newMembership(e env, c *cluster) *membership {
	return &membership{env: e, cluster: c, agreed: map[raft.Index]raft.Configuration{}, removed: map[raft.ID]bool{}}
}

// record takes in the current configuration of a node.
func (s *membership) record(m *node) {
	r, now := m.raft, &m.config
	index, term := now.index, now.term
	now.Configuration, now.index = r.Configuration(), r.ConfigurationIndex()
	now.term, _ = r.TermAt(now.index)

	isSame := func(c configured) bool { return c.index == now.index && c.term == now.term }
	if (now.index != index || now.term != term) && !slices.ContainsFunc(s.logged, isSame) {
		s.logged = append(s.logged, *now)
	}
	if now.index == 0 || now.index > r.Committed() {
		return
	}

	if now.index > s.committed.index {
		s.committed = *now
		s.checkRemoved()
	}
	if now.index != m.compared.config || r.Snapshot().Index != m.compared.snapshot {
		s.checkSameMembers(m)
	}
}

// configurations returns the configurations that may decide the next election: the last committed configuration, and all later
// configurations in a log or in a message. A candidate with an older configuration cannot win, because each majority of its
// voters contains a node that has the committed configuration. This node does not vote for the candidate.
func (s *membership) configurations() []raft.Configuration {
	var all []raft.Configuration
	add := func(c raft.Configuration) {
		if !slices.ContainsFunc(all, func(other raft.Configuration) bool { return slices.Equal(other.Members, c.Members) }) {
			all = append(all, c)
		}
	}

	if s.committed.index > 0 {
		add(s.committed.Configuration)
	}

	for _, m := range s.cluster.nodes {
		if m.config.index > s.committed.index && !m.lost && len(m.config.Members) > 0 {
			add(m.config.Configuration)
		}
	}

	for _, t := range s.logged { // a configuration that is in no log any more may still be in a message
		if t.index > s.committed.index && t.index > s.cluster.committed() {
			add(t.Configuration)
		}
	}
	return all
}

// quorumOf reports whether the available voters are a majority in every configuration that may decide the next election. An
// unavailable learner counts as an unavailable voter, because it may be promoted before the election.
func (s *membership) quorumOf(available, unavailable func(raft.ID) bool) bool {
	for _, c := range s.configurations() {
		voters, n := 0, 0
		for _, m := range c.Members {
			if !m.Learner && available(m.ID) {
				n++
			}
			if !m.Learner || unavailable(m.ID) {
				voters++
			}
		}
		if n < voters/2+1 {
			return false
		}
	}
	return true
}

// mayLoseDisk reports whether a fault may destroy the disk of a node. Without this node, a majority of every configuration must
// still have all committed entries.
func (s *membership) mayLoseDisk(m *node) bool {
	committed := s.cluster.committed()
	is := func(id raft.ID) bool {
		other := s.cluster.byID[id]
		return id != m.id && s.cluster.hasItsData(id) && other.up && other.raft.DurableIndex() >= committed
	}
	without := func(id raft.ID) bool { return id == m.id || !s.cluster.hasItsData(id) }
	return s.quorumOf(is, without)
}

// mayRemove reports whether the operator may remove a member. A majority of the remaining voters must have disks that lost no
// data.
func (s *membership) mayRemove(id raft.ID) bool {
	for _, c := range s.configurations() {
		voters := slices.DeleteFunc(slices.Clone(c.Members), func(m raft.Member) bool { return m.Learner || m.ID == id })
		n := len(voters)
		whole := slices.DeleteFunc(voters, func(m raft.Member) bool { return !s.cluster.hasItsData(m.ID) })
		if n > 0 && len(whole) < n/2+1 {
			return false
		}
	}
	return true
}

// mayForget reports whether the simulator may replace the disk of a node with an older copy. The other members must have all
// committed entries and must be able to elect a leader without this node.
func (s *membership) mayForget(m *node) bool {
	for _, c := range s.configurations() {
		if c.Voters() < 2 || slices.ContainsFunc(c.Members, func(other raft.Member) bool { return other.ID != m.id && !s.cluster.hasItsData(other.ID) }) {
			return false
		}
		if !c.IsVoter(m.id) {
			continue
		}
		if c.Voters()-1 < c.Quorum() {
			return false
		}
	}
	return len(s.configurations()) > 0
}

// hadFewVoters reports whether the configuration with the given index, or a later one, has only one or two voters.
func (s *membership) hadFewVoters(since raft.Index) bool {
	return slices.ContainsFunc(s.logged, func(c configured) bool { return c.index >= since && c.Voters() < 3 })
}
