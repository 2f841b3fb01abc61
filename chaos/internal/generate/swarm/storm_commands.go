package swarm

import (
	"slices"
	"strings"
	"time"

	"raftlab/chaos/internal/fault/chain"
	"raftlab/internal/sets"
)

// This file draws the commands of a storm.

// addOrder often adds a fault or a further command while the first is on its way.
func (s *storm) addOrder(node chain.Word, at time.Duration) {
	if len(s.chosen[order]) == 0 {
		return
	}

	node = s.addCommand(pick(s.r, s.chosen[order]), node, at)
	switch {
	case oneIn(s.r, 4):
		s.addFault(s.orLeader(node), at+s.soon())
	case oneIn(s.r, 3):
		s.addOrder(pick(s.r, []chain.Word{node, s.target()}), at+s.soon())
	}
}

// addCommand returns the node that it has chosen.
func (s *storm) addCommand(spelling string, node chain.Word, at time.Duration) chain.Word {
	word, _, _ := strings.Cut(spelling, ":")

	isChange := chain.Item{chain.Start, chain.Remove, chain.Learner}.Has(chain.Word(word))
	if isChange && s.changesLeft == 0 {
		return node
	}
	if isChange {
		s.changesLeft--
	}

	switch chain.Word(word) {
	case chain.Start:
		return s.addNewcomer(spelling, at)
	case chain.Remove, chain.Learner:
		return s.addChange(spelling, node, at)
	case chain.Transfer:
		if node == chain.TheLeader {
			node = s.victim
		}
	}

	s.add(spelling, node, at, 0)
	if again := at + scaled(s.r, s.failover, 0.5, 2); again < s.length && oneIn(s.r, 3) { // as after a timeout
		s.add(spelling, node, again, 0)
	}
	return node
}

// addNewcomer starts at most one node in a round, which then gets most faults.
func (s *storm) addNewcomer(spelling string, at time.Duration) chain.Word {
	switch {
	case s.victim == chain.TheNewNode:
		s.add("add:new", s.victim, at, 0)
	case s.takeSpare():
		s.victim = chain.TheNewNode
		s.started = at
		joins := s.add(spelling, s.victim, at, 0)[1]
		joins.Begins += s.soon()
	}
	return s.victim
}

// addChange takes a vote from a node, or gives it back. Few nodes change in a round: while the outcome of a command is unknown, the
// lab cannot demand progress from a majority that needs its node.
func (s *storm) addChange(spelling string, node chain.Word, at time.Duration) chain.Word {
	if node == chain.TheLeader && !oneIn(s.r, 3) { // no later action could name it
		node = s.victim
	}
	if len(s.changed) >= len(s.nodes)-2 && !oneIn(s.r, 5) {
		node = pick(s.r, s.changed)
	}

	isFirst := !slices.Contains(s.changed, node) || node == chain.TheLeader
	switch {
	case isFirst && !s.rejoins && !s.takeSpare():
		return node
	case isFirst && node != chain.TheLeader:
		s.changed = append(s.changed, node)
	case s.voteless[node] && s.rejoins && !oneIn(s.r, 5):
		spelling = "add:X"
	}

	s.voteless[node] = spelling != "add:X" && node != chain.TheLeader
	s.add(spelling, node, at, 0)
	return node
}

func (s *storm) takeSpare() bool {
	s.spares--
	return s.spares >= 0
}

// drawMembers returns the beginning of a round whose storms meet a learner, a further voter, or one voter less.
func (d *stormDraft) drawMembers() []string {
	changes := where(d.chosen[order], func(text string) bool { return sampleOf(text).Plan().Needs(chain.Commands) })
	if len(changes) == 0 || oneIn(d.r, 2) {
		return nil
	}

	s := &storm{stormDraft: d, unit: d.failover, changesLeft: 1}
	s.addCommand(pick(d.r, changes), d.victim, 0)
	if len(s.steps) == 0 { // no spare node is left
		return nil
	}

	return append(sets.Map(s.steps, (*chain.Step).String), "serve:all")
}
