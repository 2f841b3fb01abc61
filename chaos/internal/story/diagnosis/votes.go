package diagnosis

import (
	"fmt"
	"regexp"
	"slices"
	"time"

	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/record/traffic"
	"raftlab/internal/harness/monitoring"
	"raftlab/internal/sets"
)

// This file explains two leaders in one term by the votes that elected them.

// receivedToldMax limits the kinds of messages between the two votes of a node.
const receivedToldMax = 3

// grant is a vote, as the messages show it. A candidate's first request of a term stands for its vote for itself.
type grant struct {
	voter, candidate string
	term             uint64
	at, arrived      time.Duration // arrived is zero if the candidate never received the vote

	lastTerm, lastIndex uint64 // the end of the candidate's log; the index is zero if the request does not tell it
}

// noElection matches the names of other requests that may tell the end of a log. In a poll, a node may support several candidates
// (thesis §9.6).
var noElection = regexp.MustCompile(`(?i)pre[-_]?vote|snap|append|heartbeat`)

// asksForVote reports whether a message is a RequestVote.
func asksForVote(m traffic.Message) bool {
	_, hasLastTerm := number(m, "lastlogterm", "lastterm")
	_, hasTerm := number(m, "term")
	if !hasLastTerm || !hasTerm || !isRequest(m) {
		return false
	}

	isPoll := m.Value("prevote", "isprevote") == "true"
	isOfLeader := m.Value("leader", "leaderid", "leadercommit") != ""
	return !isPoll && !isOfLeader && !noElection.MatchString(m.Name)
}

// grantsUntil returns the votes by time. It is empty unless the messages have the fields of RequestVote under their usual names.
func (t *trace) grantsUntil(until time.Duration) (all []grant) {
	messages := t.Traffic.Messages
	byTerm := map[uint64][]grant{}
	for _, m := range messages {
		request := m
		isGrant := m.Answers > 0 && m.Answers <= len(messages) && agrees(m)
		if isGrant {
			request = messages[m.Answers-1]
		}

		if m.Sent > until || !asksForVote(request) {
			continue
		}

		g := grant{voter: m.From, candidate: request.From, at: m.Sent, arrived: m.Arrived}
		g.term, _ = number(request, "term")
		g.lastTerm, _ = number(request, "lastlogterm", "lastterm")
		g.lastIndex, _ = number(request, "lastlogindex", "lastindex")
		if !slices.ContainsFunc(byTerm[g.term], g.repeats) {
			byTerm[g.term] = append(byTerm[g.term], g)
			all = append(all, g)
		}
	}
	return all
}

// repeats reports whether a vote adds nothing to an earlier one.
func (g grant) repeats(earlier grant) bool {
	isSame := earlier.voter == g.voter && earlier.candidate == g.candidate && earlier.term == g.term
	return isSame && (earlier.arrived != 0 || g.voter == g.candidate)
}

func (c *incident) describeRivals() {
	first, second, found := c.rivals(c.At)
	if !found {
		return
	}

	c.title = fmt.Sprintf("Two leaders were elected in term %d", first.Term)
	c.rival = second
	c.prove(second.At, second.Node, "%s becomes a second leader in term %d", second.Node, second.Term)
	c.nodes = append(c.nodes, first.Node)
	c.beginAt(first.At - time.Second) // with its election

	grants := c.grantsUntil(second.At)
	ofTerm := sets.Filter(grants, func(g grant) bool { return g.term == first.Term })
	switch {
	case len(ofTerm) == 0:
		c.details = append(c.details, "no vote messages could be decoded, so it is unknown who elected them")
	case !c.proveDoubleVote(ofTerm):
		c.proveVoters(first, grants)
		c.proveVoters(second, grants)
	}
}

// proveDoubleVote tells the first two votes of one node in one term, and what it received between them. It reports whether there are any.
func (c *incident) proveDoubleVote(grants []grant) bool {
	for i, second := range grants {
		at := slices.IndexFunc(grants[:i], func(g grant) bool {
			return g.voter == second.voter && g.term == second.term && g.candidate != second.candidate
		})
		if at < 0 {
			continue
		}

		first := grants[at]
		c.prove(first.at, first.voter, "%s votes for %s in term %d", first.voter, first.candidate, first.term)
		c.proveReceived(first, second)
		c.prove(second.at, second.voter, "%s casts a second vote in term %d, for %s", second.voter, second.term, second.candidate)
		c.votes = votedTwice | forgotVote.Given(c.endsBetween(first.voter, first.at, second.at))
		return true
	}
	return false
}

// proveReceived tells the first request of each kind that a voter received between its two votes.
func (c *incident) proveReceived(first, second grant) {
	var told []traffic.Message
	for _, m := range c.Traffic.Messages {
		isBetween := m.To == first.voter && first.at < m.Arrived && m.Arrived <= second.at
		isAlike := func(other traffic.Message) bool { return other.From == m.From && other.Name == m.Name }
		if isBetween && isRequest(m) && !slices.ContainsFunc(told, isAlike) {
			told = append(told, m)
		}
	}

	for _, m := range told[max(0, len(told)-receivedToldMax):] {
		c.prove(m.Arrived, m.To, "%s receives from %s: %s", m.To, m.From, contentOf(m))
	}
}

// proveVoters tells whose votes a leader had received, and each vote of an earlier term that reached it during its campaign.
func (c *incident) proveVoters(leader monitoring.Election, grants []grant) {
	var voters []string
	var campaign time.Duration
	received := sets.Filter(grants, func(g grant) bool {
		return g.candidate == leader.Node && (g.voter == g.candidate || g.arrived != 0 && g.arrived <= leader.At)
	})
	for _, g := range received {
		if g.term == leader.Term {
			voters = sets.Union(voters, []string{g.voter})
		}
		if g.term == leader.Term && g.voter == g.candidate {
			campaign = g.at
		}
	}
	c.details = append(c.details, fmt.Sprintf("%s had the votes of %s in term %d", leader.Node, humanize.List(voters), leader.Term))

	lacksMajority := 2*len(voters) <= len(c.Samples)
	for _, g := range received {
		if lacksMajority && g.term < leader.Term && g.voter != g.candidate && g.arrived >= campaign {
			c.prove(g.arrived, leader.Node, "%s, a candidate in term %d, receives %s's vote from term %d", leader.Node, leader.Term, g.voter, g.term)
			c.votes |= countedOldVote
		}
	}
}
