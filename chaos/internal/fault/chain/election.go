package chain

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"raftlab/harness"
	"raftlab/internal/harness/control"
	"raftlab/internal/sets"
	"raftlab/internal/sleep"
)

const (
	// unmeasured stands for the time of an election until the chain has seen one. It only limits waits that usually end earlier.
	unmeasured = 3 * time.Second
	// stallMin is the time that the lab gives any store for its first election.
	stallMin = 30 * time.Second
)

// elections returns the time of n elections.
func (c *Chain) elections(n int) time.Duration {
	return time.Duration(n) * cmp.Or(c.record.Election, c.declared().Election, unmeasured)
}

func (c *Chain) declared() harness.Pace {
	if pacer, ok := harness.Capability[harness.Pacer](c.System); ok {
		return pacer.Pace()
	}
	return harness.Pace{}
}

// electionMax is the time after which the chain gives up.
func (c *Chain) electionMax() time.Duration {
	return max(stallMin, c.elections(5)) + c.declared().Recovery
}

// election is what the lab knows about the election of one reign.
type election struct {
	before uint64 // the term of the previous leader
	seen   statuses
	took   time.Duration // the last request for the statuses

	// The latest term that each node has reported, that a message may have brought to it, and that it has begun itself.
	reported, told, begun map[string]uint64
}

// see notes who has begun a term. Not each store reports the role "candidate", but a node that reaches a term untold must be one.
func (e *election) see(now statuses) {
	e.seen = now
	for node, status := range now {
		campaigns := status.Role == "candidate" || e.told[node] < status.Term
		begins := status.Term > e.reported[node] && campaigns
		if status.Inferred { // a silent node is given the term of the latest leader
			begins = status.Role == "candidate"
		}
		if begins {
			e.begun[node] = status.Term
		}
		e.reported[node] = status.Term
	}
}

// candidates returns the nodes that have begun the highest term, if it is a new one.
func (e *election) candidates(group []string) []string {
	term := e.seen.term()
	return sets.Filter(group, func(node string) bool { return term > e.before && e.begun[node] == term })
}

// elect sets the leader and the term of the reign, and reports whether there is one. With a gate, no message of a new leader has arrived.
func (c *Chain) elect(ctx context.Context) bool {
	r := c.reign()
	e := &election{before: c.previous().Term, reported: map[string]uint64{}, told: map[string]uint64{}, begun: map[string]uint64{}}

	// After a removal, the group may be no majority any more.
	mayFail := c.members.changed()
	limit := c.electionMax() / 2
	if mayFail || len(c.late) > 0 { // a late message may block the only connection between two nodes
		limit = min(limit, c.elections(4))
	}

	if c.gate != nil {
		c.electStepwise(ctx, e, limit)
	} else {
		c.awaitLeader(ctx, e, limit)
	}
	if r.Leader == "" && !mayFail {
		r.delayed = true
		if c.gate != nil && e.took >= statusMax {
			c.record.SlowStatus = e.took
		}
		c.electUndisturbed(ctx, e)
	}
	if r.Leader == "" {
		return false
	}

	c.leader = r.Leader
	r.Term = e.seen[r.Leader].Term
	r.Elected = c.now()
	c.measureElection()

	// The first message of one leader would depose the other before the monitor, which judges, has seen both.
	if e.seen.twoLead(r.Term) {
		sleep.For(ctx, 2*sampling)
	}
	return true
}

// requireNewTerm is for a status that shows a new term only after a commit. A leader that returns can then look as if it was elected.
func (c *Chain) requireNewTerm(ctx context.Context) {
	r := c.reign()
	former := c.previous()
	if r.Term > former.Term || former.Item.Has(Stay) {
		return
	}

	if status := c.status(ctx, r.Leader); status.Role == "leader" {
		r.Term = status.Term
	}
	if r.Term <= former.Term {
		c.miss("%s reported term %d, after %s had reported term %d", r.Leader, r.Term, former.Leader, former.Term)
	}
	c.measureElection()
}

// measureElection uses only the first election of a round, because in the others a node has often begun its campaign before. It leaves
// out one that the lab itself has delayed.
func (c *Chain) measureElection() {
	r := c.reign()
	isFirst := len(c.round().Reigns) == 2 && r.Term > c.previous().Term
	if isFirst && !r.delayed {
		c.keepFailover(max(r.Elected-r.From, sampling))
	}
}

// keepFailover keeps the first measurement for good. If a later one could replace it, each long wait would allow a longer one.
func (c *Chain) keepFailover(took time.Duration) {
	c.record.Election = cmp.Or(c.record.Election, took)
}

// isPlainFailover reports whether a connected group has lost its leader altogether, and nothing else disturbs it.
func (c *Chain) isPlainFailover(group []string) bool {
	closed := c.closed()
	isLinked := func(node string) bool {
		return !slices.Contains(closed, control.Link{From: c.leader, To: node}) || !slices.Contains(closed, control.Link{From: node, To: c.leader})
	}
	isGone := slices.Contains(c.nodesIn(Ended, Paused, Isolated), c.leader) || !slices.ContainsFunc(group, isLinked)

	isDisturbed := c.plan.HasStorm() || c.isImpaired() || len(c.fast()) > 0 || len(c.hung()) > 0
	return isGone && !isDisturbed && !slices.Contains(group, c.leader)
}

func (c *Chain) awaitLeader(ctx context.Context, e *election, limit time.Duration) {
	poll(ctx, limit, func() bool { return c.findLeader(ctx, e) })
}

func (c *Chain) findLeader(ctx context.Context, e *election) bool {
	r := c.reign()
	asked := time.Now()
	e.see(c.statuses(ctx, r.Majority))
	e.took = time.Since(asked)
	if len(e.seen) < len(r.Majority) {
		c.requireRunning(ctx, r.Majority)
	}

	r.Leader = e.seen.leader(r.Majority)
	return r.Leader != ""
}

// electStepwise asks the nodes for their status before each round of messages, and stops before the first message of a leader.
func (c *Chain) electStepwise(ctx context.Context, e *election, limit time.Duration) {
	r := c.reign()
	wantsSplit := r.Item.Has(Split)
	if wantsSplit {
		// Nodes with pre-vote begin no term alone. They do so together when they get each other's requests at once.
		r.delayed = !poll(ctx, c.elections(1), func() bool { return c.findLeader(ctx, e) || len(e.candidates(r.Majority)) > 1 })
	}

	wantsRival := r.Item.Has(Rival)
	var asked time.Time
	await(ctx, limit, func() bool {
		messages := c.gate.waiting(within(r.Majority))
		if len(messages) == 0 && time.Since(asked) < statusMax {
			return false
		}

		asked = time.Now()
		if c.findLeader(ctx, e) {
			if r.Item.Has(Vote) {
				c.miss("%s became the leader before its campaign was seen", r.Leader)
				r.Item = append(Item{Elected}, r.Item[1:]...)
			}
			return true
		}

		candidates := e.candidates(r.Majority)
		if wantsSplit && len(candidates) > 1 {
			wantsSplit = false
			c.note(Event{What: Split, Node: candidates[0], Peer: candidates[1]})
		}
		if wantsRival {
			wantsRival = !c.noteRival(e, ofRaft(messages))
		}
		if r.Item.Has(Vote) && len(candidates) == 1 {
			messages = c.holdVotes(ctx, e, candidates[0], messages)
		}

		for _, m := range ofRaft(messages) {
			e.told[m.To] = max(e.told[m.To], e.seen[m.From].Term)
		}
		c.fail(c.gate.deliver(ctx, messages...))
		if r.Item.Has(Split) && len(messages) > 0 {
			sleep.For(ctx, 2*reaction) // both candidates persist their votes, so their replies cross
		}
		return r.Leader != ""
	})

	if wantsSplit {
		c.miss("no two nodes were candidates in the same term")
	}
	if wantsRival {
		c.miss("no second candidate requested votes in term %d; pre-vote can prevent that", e.before)
	}
}

// noteRival reports whether one of the messages goes from a second candidate of the last leader's term to a voter of that leader.
func (c *Chain) noteRival(e *election, messages []message) bool {
	former := c.previous()
	for _, m := range messages {
		began := !slices.Contains(former.Majority, m.From) && e.begun[m.From] == former.Term
		sameTerm := e.seen[m.From].Term == former.Term && e.seen[m.To].Term == former.Term
		if began && sameTerm && slices.Contains(former.Shared, m.To) {
			c.note(Event{What: Rival, Node: m.From, Peer: m.To})
			return true
		}
	}
	return false
}

// holdVotes returns the messages that may pass. When each voter has replied, the replies become late, and the candidate gets the reign.
func (c *Chain) holdVotes(ctx context.Context, e *election, candidate string, messages []message) []message {
	r := c.reign()
	asked := sets.Filter(without(r.Majority, candidate), func(node string) bool { return e.seen[node].Term == e.seen.term() })
	isReply := between(asked, []string{candidate})

	silent := without(r.Majority, candidate)
	for _, m := range ofRaft(c.gate.waiting(isReply)) {
		silent = without(silent, m.From)
	}
	if len(silent) > 0 {
		return slices.DeleteFunc(messages, func(m message) bool { return isReply(m.Link) })
	}

	sleep.For(ctx, reaction) // a vote follows its fsync
	c.delay(Vote, ofRaft(c.gate.waiting(isReply)))
	r.Leader = candidate
	return nil
}

// electUndisturbed gives a slow election all that it may need: open links, and clients. If it still fails, the chain ends.
func (c *Chain) electUndisturbed(ctx context.Context, e *election) {
	r := c.reign()
	if ctx.Err() != nil {
		return
	}

	c.releaseLate(ctx, func(lateMessage) bool { return true })
	c.connect(ctx, r.Majority)
	if c.requireWrite(ctx, r.Majority) {
		c.awaitLeader(ctx, e, c.elections(2))
	}

	switch {
	case r.Leader == "":
		c.miss("%s elected no leader in %v", strings.Join(r.Majority, " and "), (c.now() - r.From).Round(time.Second))
		c.stop()
	case c.plan.Needs(Messages):
		c.miss("%s was elected only after the lab stopped delivering messages one at a time", r.Leader)
	}
}
