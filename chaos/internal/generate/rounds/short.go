package rounds

import (
	"math/rand/v2"
	"slices"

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

	// A fault meets the node while it receives a snapshot.
	inTransfer = setting{"in a snapshot's transfer", "leads"}
)

func settingsOf(v *Value) []setting {
	isInOtherSettings := v.dimension == ofMessages || v.dimension == ofMoment

	switch {
	case isInOtherSettings, v.Name == leaderChain: // a chain is never short
		return nil
	case v.dimension == ofBlow:
		return []setting{inTransfer}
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

// retry gives a short round that has missed its verdict a second chance. Another round of its run may have broken the cluster.
func (g *Generator) retry(r Round) {
	if r.isShort && !g.retried.has(r.values) {
		g.retried = append(g.retried, r.values)
		g.again = append(g.again, r.values)
	}
}

// piecesMax is the last part of a transfer that a run with large values surely has.
const piecesMax = 3

// nextPiece gives the short rounds of each fault the parts of a transfer in turn.
func (g *Generator) nextPiece(random *rand.Rand, c choice) int {
	if !g.short.has(c) && !g.again.has(c) {
		return 1 + random.IntN(piecesMax)
	}
	g.pieces[c[ofBlow]]++
	return 1 + (g.pieces[c[ofBlow]]-1)%piecesMax
}

// repeatInTransfer repeats a short round until its fault has had each part of the transfer.
func (g *Generator) repeatInTransfer(r Round) {
	if r.isShort && !r.values[ofMoment].absent && g.pieces[r.values[ofBlow]] < piecesMax {
		g.again = append(g.again, r.values)
	}
}
