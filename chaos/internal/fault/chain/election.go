package chain

import (
	"context"
	"slices"
	"strings"
	"time"

	"raftlab/internal/sets"
	"raftlab/internal/sleep"
)

// election lets the majority of one reign elect its leader, and writes the result into the reign's record. With a gate, it delivers the
// messages one exchange at a time, so that it can stop before the leader's first message, and execute the words vote, split and rival.
type election struct {
	*Reign
	former     Reign // the reign before it
	campaigns  *campaigns
	statusTook time.Duration // the duration of the last status requests
	delayed    bool          // the lab has held up the election, so its duration is no measurement

	journal   *journal
	pace      *pace
	gate      *gate
	late      *lateMessages
	network   *network
	processes *processes
	observer  *observer
	progress  *progress
}

// run reports whether a leader was elected. An election may fail after a membership change, because the nodes may be no majority any more.
func (e *election) run(ctx context.Context, mayFail bool) bool {
	limit := e.pace.electionMax() / 2
	if mayFail || len(e.late.waiting) > 0 { // a late message may block the only connection between two nodes
		limit = min(limit, e.pace.elections(4))
	}

	if e.gate != nil {
		e.runStepwise(ctx, limit)
	} else {
		e.awaitLeader(ctx, limit)
	}
	if e.Leader == "" && !mayFail {
		e.runUndisturbed(ctx)
	}
	if e.Leader == "" {
		return false
	}

	e.Term = e.campaigns.seen[e.Leader].Term
	e.Elected = e.journal.now()
	e.measure()

	// The checks read the monitor's samples. It must see both leaders before the first message of one deposes the other.
	if e.campaigns.seen.hasTwoLeaders(e.Term) {
		sleep.For(ctx, 2*sampling)
	}
	return true
}

// requireNewTerm confirms later in the reign that there was an election at all. Some statuses show a new term only after a commit, and a
// former leader that returns can then look as if it was elected.
func (e *election) requireNewTerm(ctx context.Context) {
	if e.Term > e.former.Term || e.former.Item.Has(Stay) {
		return
	}

	if status := e.observer.status(ctx, e.Leader); status.Role == "leader" {
		e.Term = status.Term
	}
	if e.Term <= e.former.Term {
		e.journal.miss("%s reported term %d, after %s had reported term %d", e.Leader, e.Term, e.former.Leader, e.former.Term)
	}
	e.measure()
}

// measure tells pace how long the first failover of a round took. In later ones, a node has often begun its campaign before the reign.
func (e *election) measure() {
	isFirst := len(e.journal.round.Reigns) == 2 && e.Term > e.former.Term
	if isFirst && !e.delayed {
		e.pace.noteFailover(max(e.Elected-e.From, sampling))
	}
}

func (e *election) awaitLeader(ctx context.Context, limit time.Duration) {
	poll(ctx, limit, func() bool { return e.findLeader(ctx) })
}

// findLeader asks the majority once, and reports whether it has a leader.
func (e *election) findLeader(ctx context.Context) bool {
	asked := time.Now()
	seen := e.observer.statuses(ctx, e.Majority...)
	e.statusTook = time.Since(asked)
	e.campaigns.see(seen)
	if len(seen) < len(e.Majority) {
		e.processes.requireRunning(ctx, e.Majority...)
	}

	e.Leader = seen.leader(e.Majority)
	return e.Leader != ""
}

// runStepwise asks the nodes for their status before each exchange of messages, and stops before the first message of a leader.
func (e *election) runStepwise(ctx context.Context, limit time.Duration) {
	wantsSplit := e.Item.Has(Split)
	if wantsSplit {
		// Nodes with pre-vote begin no term alone. They do so together when they get each other's requests at once.
		e.delayed = !poll(ctx, e.pace.elections(1), func() bool { return e.findLeader(ctx) || len(e.campaigns.candidates(e.Majority)) > 1 })
	}

	wantsRival := e.Item.Has(Rival)
	var asked time.Time
	await(ctx, limit, func() bool {
		messages := e.gate.waiting(within(e.Majority))
		if len(messages) == 0 && time.Since(asked) < statusMax {
			return false
		}

		asked = time.Now()
		if e.findLeader(ctx) {
			if e.Item.Has(Vote) {
				e.journal.miss("%s became the leader before its campaign was seen", e.Leader)
				e.Item = append(Item{Elected}, e.Item[1:]...)
			}
			return true
		}

		candidates := e.campaigns.candidates(e.Majority)
		if wantsSplit && len(candidates) > 1 {
			wantsSplit = false
			e.journal.note(Event{What: Split, Node: candidates[0], Peer: candidates[1]})
		}
		wantsRival = wantsRival && !e.noteRival(ofRaft(messages))
		if e.Item.Has(Vote) && len(candidates) == 1 {
			messages = e.holdVotes(ctx, candidates[0], messages)
		}

		e.campaigns.tell(ofRaft(messages))
		e.journal.fail(e.gate.deliver(ctx, messages...))
		if e.Item.Has(Split) && len(messages) > 0 {
			sleep.For(ctx, 2*reaction) // both candidates persist their votes, so their replies cross
		}
		return e.Leader != ""
	})

	if wantsSplit {
		e.journal.miss("no two nodes were candidates in the same term")
	}
	if wantsRival {
		e.journal.miss("no second candidate requested votes in term %d; pre-vote can prevent that", e.former.Term)
	}
}

// noteRival reports whether one of the messages goes from a second candidate of the former leader's term to a node that voted for that leader.
func (e *election) noteRival(messages []message) bool {
	term, seen := e.former.Term, e.campaigns.seen
	for _, m := range messages {
		isRival := !slices.Contains(e.former.Majority, m.From) && e.campaigns.begun[m.From] == term
		isInTerm := seen[m.From].Term == term && seen[m.To].Term == term
		if isRival && isInTerm && slices.Contains(e.former.Shared, m.To) {
			e.journal.note(Event{What: Rival, Node: m.From, Peer: m.To})
			return true
		}
	}
	return false
}

// holdVotes executes the word vote: it keeps the votes from reaching a candidate, and returns the messages that may pass. Once each voter
// has replied, the replies become late messages, and the candidate takes the leader's place in the reign.
func (e *election) holdVotes(ctx context.Context, candidate string, messages []message) []message {
	seen := e.campaigns.seen
	silent := without(e.Majority, candidate)
	asked := sets.Filter(silent, func(node string) bool { return seen[node].Term == seen.term() })
	isReply := between(asked, group{candidate})

	for _, m := range e.gate.waitingRaft(isReply) {
		silent = without(silent, m.From)
	}
	if len(silent) > 0 {
		return slices.DeleteFunc(messages, func(m message) bool { return isReply(m.Link) })
	}

	sleep.For(ctx, reaction) // a vote follows its fsync
	e.late.delay(Vote, e.gate.waitingRaft(isReply))
	e.Leader = candidate
	return nil
}

// runUndisturbed is the last attempt at an election that hasn't ended in time. It opens the links within the majority, and lets clients
// write. If there is still no leader, the chain stops.
func (e *election) runUndisturbed(ctx context.Context) {
	j := e.journal
	e.delayed = true
	if e.gate != nil && e.statusTook >= statusMax {
		j.SlowStatus = e.statusTook
	}
	if ctx.Err() != nil {
		return
	}

	e.late.release(ctx, func(lateMessage) bool { return true })
	e.network.connect(ctx, e.Majority)
	if e.progress.requireWrite(ctx, e.Majority) {
		e.awaitLeader(ctx, e.pace.elections(2))
	}

	switch {
	case e.Leader == "":
		j.miss("%s elected no leader in %v", strings.Join(e.Majority, " and "), (j.now() - e.From).Round(time.Second))
		j.stop()
	case j.plan.Needs(Messages):
		j.miss("%s was elected only after the lab stopped delivering messages one at a time", e.Leader)
	}
}
