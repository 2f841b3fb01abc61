package rounds

import (
	"math/rand/v2"
	"slices"

	"raftlab/chaos/internal/chain"
	"raftlab/internal/sets"
)

// This file lists the rounds with which a hunt begins. Each has one value in a setting, and is plain otherwise.

// setting has values of which a round takes each that is still possible.
type setting []string

var (
	// The leader must go on without the node.
	withoutNode = setting{"stays faulty"}
	// So must a bare majority, which shows whether the node still counts for the quorum.
	withoutItsVote = setting{"a bare majority serves"}
	// The node must go on without the leader, and without anything that it has missed.
	withoutLeader = setting{"is needed for an election", "lost", "behind"}
	// The same for a node that must be current, because a store may promote no learner that lags (isLearnerReady in etcd).
	justWithoutLeader = setting{"is needed for an election", "lost"}
	// The node must lead with what a snapshot has brought. A third of the known bugs of Raft implementations involve one.
	afterSnapshot = setting{"behind the snapshot", "leads", "lost", largeValues}

	// A command waits at a leader without a majority, and the node is the first to hear of it.
	uncommitted = setting{"leader cut", meetsLeader}
	// The node hears of a command only through a snapshot.
	insideSnapshot = setting{"a later snapshot", "leads", "lost"}

	// A node votes, takes a snapshot, truncates its log, receives a snapshot, or installs it.
	moments = []setting{
		{"in a vote", "leads"},
		{"in a snapshot", overtaken, "leads"},
		{"in a catch-up", "conflicting", "lost", "leads"},
		{"in a snapshot's transfer", "leads"},
		{"in a catch-up", "behind the snapshot", "lost", overtaken, "leads"},
	}
)

func settingsOf(v *Value) []setting {
	isInOtherSettings := v.dimension == ofMessages || v.dimension == ofMoment || v.Name == overtaken

	switch {
	case isInOtherSettings, v.Name == leaderChain: // a chain is never short
		return nil
	case v.dimension == ofBlow:
		return moments
	case v.dimension == ofEnd:
		return []setting{afterSnapshot}
	}

	all := []setting{withoutNode, withoutLeader, afterSnapshot}
	if v.vote == losesVote || v.vote == isRemoved {
		all[0] = withoutItsVote
	}
	if v.vote == gainsVote {
		all[1] = justWithoutLeader
	}
	if v.dimension == ofMeanwhile {
		all = append(all, uncommitted, insideSnapshot)
	}
	return all
}

// addShortRounds lets a round wait if earlier hunts have reached all its pairs. The store may have changed since then.
func (g *Generator) addShortRounds(v *Value) {
	for _, setting := range settingsOf(v) {
		values := []*Value{v}
		for _, name := range setting {
			if g.plainest(append(values, named[name])...) != nil {
				values = append(values, named[name])
			}
		}

		short := g.plainest(values...)
		hasNewPair := slices.ContainsFunc(slices.Collect(short.tuples(2)), func(t tuple) bool { return !g.earlier[t.String()] })
		switch {
		case g.short.has(short), g.again.has(short):
		case hasNewPair:
			g.short = append(g.short, short)
		default:
			g.again = append(g.again, short)
		}
	}
}

// HasShortRounds reports whether some have not begun.
func (g *Generator) HasShortRounds() bool { return len(g.short) > 0 }

// queue has rounds that wait for a run.
type queue []choice

func (q queue) has(c choice) bool { return slices.ContainsFunc(q, c.equals) }

// draw returns a round with the `fixed` values, or nil.
func (q queue) draw(random *rand.Rand, fixed []*Value) choice {
	fitting := sets.Filter(q, func(c choice) bool { return fixed == nil || slices.Equal(fixed, c[:ofSize+1]) })
	if len(fitting) == 0 {
		return nil
	}
	return fitting[random.IntN(len(fitting))]
}

func (g *Generator) dequeue(unwanted func(choice) bool) {
	g.short = slices.DeleteFunc(g.short, unwanted)
	g.again = slices.DeleteFunc(g.again, unwanted)
}

// retry gives a short round that has missed its verdict or its moment a second chance. Another round of its run may have broken the cluster.
func (g *Generator) retry(r Round) {
	if r.isShort && !g.retried.has(r.values) {
		g.retried = append(g.retried, r.values)
		g.again = append(g.again, r.values)
	}
}

// sweep repeats a short round until its fault has met each disk call or piece of its moment.
func (g *Generator) sweep(r Round, executed chain.Round) {
	if r.values[ofMoment].absent {
		return
	}

	calls := g.calls[occasionOf(r.values)]
	switch {
	case !calls.learn(r.nth, executed):
		g.retry(r)
	case r.isShort && !calls.swept:
		g.again = append(g.again, r.values)
	}
}
