package judge

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"raftlab/internal/sets"
	"raftlab/linearizability"
)

// This file names the anomaly behind a wrong reply of a tree. It supposes one mistake at a time, such as "this update took effect twice",
// and replays the tree with it. A mistake is blamed only if it explains more replies than any other. The verdict does not depend on that.

const (
	suspectsMax = 10 // of the latest updates, and of the latest failed ones
	lookAhead   = 30 // the replies after the wrong one, which decide between mistakes that explain it
)

// mistake is something that the store or its client may have done wrong.
type mistake struct {
	pattern linearizability.Pattern
	update  *treeCall
	text    string

	isShown  bool // the attempts of the update show it
	isRemote bool // nothing points to it, so it yields to any other mistake that explains as much
	explains int  // the number of replies that fit if it has happened
}

// reportWrongReply reports the reply at a position. `before` is the plainest state that it should have found.
func (h treeHistory) reportWrongReply(ctx context.Context, wrong int, before tree, f *findings) {
	c := h.answered[wrong]
	if failed := h.failedUpdateBehind(c, before); failed != nil {
		f.add(linearizability.PhantomFailure, c.op, []*operation{failed.op}, "%s returned %s, as if %s had taken effect, which had failed (%.120q)",
			c, c.reply, brief(failed.op), failed.op.Error)
		return
	}

	expected, _ := maps.Clone(before).execute(c.TreeRequest, c.index)
	sentence := fmt.Sprintf("at index %d, %s %s", c.index, c, differenceOf(c.reply, expected))

	h.answered = h.answered[:min(len(h.answered), wrong+1+lookAhead)]
	m, isFound := likeliest(h.mistakes(ctx, wrong))
	switch {
	case !isFound:
		f.add("wrong-reply", c.op, opsOf(last(h.updatesBefore(wrong), 1)), "%s", sentence)
	case m.update == c:
		f.add(m.pattern, c.op, nil, "%s; most likely, %s", sentence, m.text)
	default:
		f.add(m.pattern, c.op, []*operation{m.update.op}, "%s; most likely, %s", sentence, m.text)
	}
}

// failedUpdateBehind returns a failed update that explains a reply if it took effect just before, or nil. One that a node has executed
// comes first.
func (h treeHistory) failedUpdateBehind(c *treeCall, before tree) (blamed *treeCall) {
	for _, failed := range slices.Backward(h.failed) {
		after := maps.Clone(before)
		_, executed := after.execute(failed.TreeRequest, 0)
		expected, ok := after.execute(c.TreeRequest, c.index)

		switch {
		case c.op.Before(failed.op) || !executed || !ok || !after.explains(c.reply, expected):
		case len(failed.op.Trail.Executed()) > 0:
			return failed
		case blamed == nil:
			blamed = failed
		}
	}
	return blamed
}

// mistakes returns those that explain the wrong reply, the latest updates first.
func (h treeHistory) mistakes(ctx context.Context, wrong int) (all []mistake) {
	suppose := func(m mistake, supposed treeHistory, skipped int) {
		fitting, _ := supposed.replay(ctx)
		m.explains = fitting + skipped
		if m.explains > wrong && ctx.Err() == nil {
			all = append(all, m)
		}
	}

	c := h.answered[wrong]
	recent := last(h.updatesBefore(wrong), suspectsMax)
	for _, u := range slices.Backward(recent) {
		suppose(mistake{pattern: linearizability.LostWrite, update: u, text: brief(u.op) + " was lost"}, h.without(u), 1)
	}
	if missed := h.missedBy(ctx, wrong, recent); missed != nil {
		suppose(mistake{pattern: "stale-state", update: missed, text: "it read the state before " + brief(missed.op)}, h.without(c), 1)
	}

	for _, u := range slices.Backward(slices.Concat(h.unknown, h.updatesBefore(len(h.answered)))) { // an attempt may precede the answered one
		executions := len(u.op.Trail.Executed())
		m := mistake{pattern: "applied-twice", update: u, text: brief(u.op) + " was applied twice"}
		m.isShown = executions > 1
		m.isRemote = u.op.Trail.Len() < 2
		isNear := !m.isRemote || !u.op.Before(c.op) || u.op.Outcome != linearizability.OK || slices.Contains(recent, u)
		if isNear && !c.op.Before(u.op) {
			suppose(m, h.withUnplaced(u, max(1, executions-1)), 0)
		}
	}

	earlier := sets.Filter(h.failed, func(u *treeCall) bool { return !c.op.Before(u.op) })
	for _, u := range slices.Backward(last(earlier, suspectsMax)) {
		m := mistake{pattern: linearizability.PhantomFailure, update: u, text: brief(u.op) + " took effect although it had failed"}
		m.isShown = len(u.op.Trail.Executed()) > 0
		suppose(m, h.withUnplaced(u, 1), 0)
	}
	return all
}

// likeliest returns the mistake that the attempts show, or else the one that explains most replies. If a read may be stale just as well as
// a write may be lost, the write only counts as missed.
func likeliest(all []mistake) (m mistake, isFound bool) {
	if i := slices.IndexFunc(all, func(m mistake) bool { return m.isShown }); i >= 0 {
		return all[i], true
	}
	if len(all) == 0 {
		return m, false
	}

	most := slices.MaxFunc(all, func(a, b mistake) int { return a.explains - b.explains }).explains
	best := sets.Filter(all, func(m mistake) bool { return m.explains == most })
	if near := sets.Filter(best, func(m mistake) bool { return !m.isRemote }); len(near) > 0 {
		best = near
	}

	m = best[0]
	hasRival := slices.ContainsFunc(best, func(other mistake) bool { return other.pattern != m.pattern })
	if hasRival && (m.pattern == linearizability.LostWrite || m.pattern == "stale-state") {
		return mistake{pattern: "missed-write", update: m.update, text: "it missed " + brief(m.update.op)}, true
	}
	return m, !hasRival
}

// missedBy returns the latest of some updates before which a read would have been right, or nil.
func (h treeHistory) missedBy(ctx context.Context, wrong int, updates []*treeCall) *treeCall {
	read := h.answered[wrong]
	if read.isUpdate() {
		return nil
	}

	for _, u := range slices.Backward(updates) {
		early := *read
		early.index = u.readsAt()
		past := treeHistory{answered: append(slices.Clone(h.answered[:slices.Index(h.answered, u)]), &early), unknown: h.unknown}
		if fitting, _ := past.replay(ctx); fitting == len(past.answered) {
			return u
		}
	}
	return nil
}

// updatesBefore returns the answered updates before a position.
func (h treeHistory) updatesBefore(position int) []*treeCall {
	return sets.Filter(h.answered[:position], (*treeCall).isUpdate)
}

// without returns the history without an answered operation.
func (h treeHistory) without(c *treeCall) treeHistory {
	h.answered = sets.Filter(h.answered, func(other *treeCall) bool { return other != c })
	return h
}

// withUnplaced returns the history with further executions of an update, at any time after its call.
func (h treeHistory) withUnplaced(u *treeCall, times int) treeHistory {
	h.unknown = slices.Concat(h.unknown, slices.Repeat([]*treeCall{u}, times))
	slices.SortStableFunc(h.unknown, func(a, b *treeCall) int { return cmp.Compare(a.op.Call, b.op.Call) })
	return h
}

func opsOf(all []*treeCall) (ops []*operation) {
	for _, c := range all {
		ops = append(ops, c.op)
	}
	return ops
}

func last[T any](all []T, most int) []T { return all[max(0, len(all)-most):] }
