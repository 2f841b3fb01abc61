package diagnosis

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"time"

	"raftlab/chaos/internal/judge/anomaly"
	"raftlab/chaos/internal/record/traffic"
	"raftlab/internal/harness/control"
	"raftlab/internal/sets"
)

// This file finds clues in the messages between the nodes. It needs the fields of Figure 2 of the paper, under their usual names.

// appendRequest is an AppendEntries.
type appendRequest struct {
	traffic.Message
	term, commit uint64
	last         uint64        // the index up to which the follower's log matches if it accepts
	accepted     time.Duration // zero unless its reply says so; negative before the history begins
}

func number(m traffic.Message, names ...string) (uint64, bool) {
	n, err := strconv.ParseInt(m.Value(names...), 10, 64)
	return uint64(max(n, 0)), err == nil
}

// agrees reports whether a reply accepts entries, or grants a vote.
func agrees(m traffic.Message) bool {
	return m.Accepts() || m.Value("votegranted", "granted") == "true"
}

func isRequest(m traffic.Message) bool { return m.Status == "" && m.Answers == 0 }

// agreements returns when each request was accepted or granted, by its position.
func agreements(messages []traffic.Message) map[int]time.Duration {
	agreed := map[int]time.Duration{}
	for _, m := range messages {
		if agrees(m) {
			agreed[m.Answers-1] = m.Sent
		}
	}
	return agreed
}

// appendsOf returns nothing unless the lab could read the entries, and each message of that name. An unread one may have carried any entry.
func appendsOf(messages []traffic.Message) (all []appendRequest) {
	agreed := agreements(messages)
	unread := map[string]bool{}
	for i, m := range messages {
		term, hasTerm := number(m, "term")
		commit, hasCommit := number(m, "leadercommit", "leadercommitindex", "commitindex", "commit")
		last, hasPrevious := number(m, "prevlogindex", "previndex")
		for _, span := range m.Entries {
			last += span.Count
		}

		switch {
		case hasTerm && hasCommit && hasPrevious:
			all = append(all, appendRequest{Message: m, term: term, commit: commit, last: last, accepted: agreed[i]})
		case m.Status == "" && m.Arrived != 0 && (len(m.Fields) == 0 || len(m.Entries) > 0):
			unread[m.Name] = true
		}
	}

	hasEntries := slices.ContainsFunc(all, func(r appendRequest) bool { return len(r.Entries) > 0 })
	hasGaps := slices.ContainsFunc(all, func(r appendRequest) bool { return unread[r.Name] })
	if !hasEntries || hasGaps {
		return nil
	}
	return all
}

// sightingsInMessages returns a line for the story for each clue that the messages show until the violation.
func (c *incident) sightingsInMessages() map[anomaly.Clue]Line {
	appends := slices.DeleteFunc(appendsOf(c.Traffic.Messages), func(r appendRequest) bool { return r.Sent > c.window.To })

	lines := map[anomaly.Clue]Line{}
	c.findWrongCommits(appends, lines)
	c.findOutdatedWinner(appends, lines)
	c.findUnmatchedCommit(appends, lines)
	return lines
}

// termAt returns the term of the entry at an index, or zero if none of the requests carries it.
func termAt(requests []appendRequest, index uint64) uint64 {
	for _, r := range slices.Backward(requests) {
		last := r.last
		for _, span := range slices.Backward(r.Entries) {
			if last-span.Count < index && index <= last {
				return span.Term
			}
			last -= span.Count
		}
	}
	return 0
}

// findWrongCommits looks for a leader that raises its commit index above all that any follower has got from it, or to an entry of an
// earlier term.
func (c *incident) findWrongCommits(appends []appendRequest, lines map[anomaly.Clue]Line) {
	type reign struct {
		leader string
		term   uint64
	}
	earlier := map[reign][]appendRequest{}

	var highest uint64
	for _, r := range appends {
		isNews := r.commit > highest
		highest = max(highest, r.commit)

		own := earlier[reign{r.From, r.term}]
		earlier[reign{r.From, r.term}] = append(own, r)
		if len(own) == 0 || r.commit <= own[len(own)-1].commit {
			continue
		}

		delivers := func(o appendRequest) bool { return o.last >= r.commit && o.Arrived != 0 && o.Arrived <= r.Sent }
		mayBeAlone := slices.ContainsFunc(c.events, func(e event) bool { return e.Clues.Has(anomaly.ChangedMembers) && e.From <= r.Sent })
		if !mayBeAlone && !slices.ContainsFunc(own, delivers) {
			lines[unsentCommit] = Line{r.Sent, fmt.Sprintf("%s has committed index %d, which no follower has received", r.From, r.commit)}
		}

		// Some leaders send each follower a commit index no higher than its matched entries, so none may have accepted a newer entry.
		term := termAt(own, r.commit)
		confirms := func(o appendRequest) bool { return delivers(o) && o.accepted != 0 }
		confirmsOwn := func(o appendRequest) bool { return confirms(o) && termAt(own, o.last) == r.term }
		isOld := 0 < term && term < r.term && isNews && r.Sent >= c.window.From
		if isOld && slices.ContainsFunc(own, confirms) && !slices.ContainsFunc(own, confirmsOwn) {
			lines[oldCommit] = Line{r.Sent, fmt.Sprintf("%s has committed index %d, an entry from term %d, in term %d", r.From, r.commit, term, r.term)}
		}
	}
}

// findOutdatedWinner looks for a node that helped to elect a leader whose log lacks entries which this node had accepted. Either it did
// not compare the logs, or it no longer had the entries.
func (c *incident) findOutdatedWinner(appends []appendRequest, lines map[anomaly.Clue]Line) {
	for _, g := range c.grantsUntil(c.window.To) {
		elected := c.LeaderOf(g.term)
		if elected.Node != g.candidate || g.at > elected.At {
			continue
		}

		held, later := heldBy(g.voter, appends, g.at)
		if g.term <= held.term || held.accepted == 0 || c.Happened(anomaly.ChangedMembers, g.voter, held.Arrived, g.at) {
			continue
		}

		heldTerm := held.Entries[len(held.Entries)-1].Term
		isShorter := heldTerm == g.lastTerm && 0 < g.lastIndex && g.lastIndex < held.last
		if heldTerm <= g.lastTerm && !isShorter {
			continue
		}

		text := fmt.Sprintf("%s had accepted entries up to index %d (term %d), but ", g.voter, held.last, heldTerm)
		if g.voter == g.candidate {
			text += "its log now ends"
		} else {
			text += "votes for " + g.candidate + ", whose log ends"
		}
		if g.lastIndex > 0 {
			text += fmt.Sprintf(" at index %d", g.lastIndex)
		}
		line := Line{g.at, text + fmt.Sprintf(" in term %d", g.lastTerm)}

		isOvertaken := slices.ContainsFunc(later, func(r appendRequest) bool { return r.last < held.last }) &&
			c.Happened(anomaly.LateRequest, g.voter, held.Arrived, g.at)
		switch {
		case c.endsBetween(g.voter, held.Arrived, g.at):
			lines[forgotEntries] = line
		case isOvertaken:
			lines[truncatedLog] = line
		case g.voter != g.candidate:
			lines[outdatedWinner] = line
		}
	}
}

// heldBy returns the request with the last entries that a node had accepted until a time, and the later requests of that leader.
// The first is zero if a later leader may have replaced these entries.
func heldBy(node string, appends []appendRequest, until time.Duration) (held appendRequest, later []appendRequest) {
	received := sets.Filter(appends, func(r appendRequest) bool { return r.To == node && r.Arrived != 0 && r.Arrived < until })
	slices.SortStableFunc(received, func(a, b appendRequest) int { return cmp.Compare(a.Arrived, b.Arrived) })

	for _, r := range received {
		isAccepted := r.accepted != 0 && r.accepted < until && len(r.Entries) > 0
		switch {
		case isAccepted && (r.term > held.term || r.term == held.term && r.last > held.last):
			held = r
			later = nil
		case r.term > held.term:
			held = appendRequest{term: r.term}
		case r.term == held.term:
			later = append(later, r)
		}
	}
	return held, later
}

// findUnmatchedCommit looks for a deposed leader that learns of a commit beyond the matched part of its log, while it still has uncommitted
// entries. Correct stores send such requests too, so the violation must point to this node.
func (c *incident) findUnmatchedCommit(appends []appendRequest, lines map[anomaly.Clue]Line) {
	led := map[string]appendRequest{} // the last request of a leader, until it has an entry of a successor

	for i, r := range appends {
		led[r.From] = r
		own, wasLeader := led[r.To]
		if !wasLeader || r.accepted == 0 || r.term <= own.term {
			continue
		}

		replaces := func(o appendRequest) bool {
			isLater := func(s traffic.Span) bool { return s.Term > own.term }
			return o.To == r.To && o.accepted > 0 && slices.ContainsFunc(o.Entries, isLater)
		}
		if replaces(r) {
			delete(led, r.To)
			continue
		}
		if r.commit <= max(own.commit, r.last) {
			continue
		}
		delete(led, r.To)

		exposed := control.Interval{From: r.Arrived, To: c.window.To}
		replacement := slices.IndexFunc(appends[i:], replaces)
		if replacement >= 0 {
			exposed.To = appends[i+replacement].Arrived
		}
		if c.pointsTo(r.To, exposed) && c.leftWrites(r.To, own.term) {
			text := fmt.Sprintf("%s accepts commit index %d from a request that matches only up to %d", r.To, r.commit, r.last)
			lines[unmatchedCommit] = Line{r.accepted, text}
		}
	}
}

// leftWrites reports whether the leader of a term got writes that it did not answer in that term.
func (t *trace) leftWrites(node string, term uint64) bool {
	return slices.ContainsFunc(t.Operations, func(op operation) bool {
		return !isRead(op) && t.Server(op) == node && t.StatusBefore(op).Term == term && (!succeeded(op) || t.Outdated(op))
	})
}

// pointsTo reports whether the violation would follow if a node had applied its uncommitted entries in this time.
func (c *incident) pointsTo(node string, exposed control.Interval) bool {
	if c.missed == nil {
		return slices.Contains(c.nodes, node) && exposed.From >= c.window.From
	}

	for _, op := range []operation{c.missed.Proof, c.missed.Wrong} {
		if !isRead(op) && c.Outdated(op) {
			return node == c.Server(op) && exposed.From <= op.Return && op.Return <= exposed.To
		}
	}
	return node == c.Server(c.missed.Wrong) || node == c.Server(c.missed.Proof) && isRead(c.missed.Proof)
}
