package judge

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"raftlab/internal/history/calls"
	"raftlab/linearizability"
)

// Each reply of the workload trees has a log index. So the checker needs no search for an order: the indexes must agree with real time, and
// a replay of each tree in their order must give each reply. Only the updates of unknown outcome have no place, and the replay tries each.

// treeCall is an operation with its input and output.
type treeCall struct {
	op *operation
	calls.TreeRequest
	reply calls.TreeReply
	index calls.Number // of the reply
	floor mark         // the highest index that any reply had before the call
}

func (c *treeCall) isUpdate() bool { return c.op.Kind == calls.Update }

func (c *treeCall) isBackup() bool { return len(c.Then) == 1 && c.Then[0].Do == calls.Backup }

func (c *treeCall) String() string {
	return fmt.Sprintf("%s by %s", brief(c.op), cmp.Or(c.reply.Route, "an unknown route"))
}

func trees(ctx context.Context, history []operation, f *findings) int {
	all, failed := treeCalls(history, f)
	if f.unclear != "" {
		return 0
	}

	all = withoutRetries(all, f)
	checkIndexes(all, f)
	checkServedStates(all, f)

	byID := map[int64]*treeCall{}
	for _, c := range slices.Concat(all, failed) {
		byID[c.op.ID] = c
	}
	return f.eachKey(ctx, history, func(ops []operation, f *findings) { replayTree(ctx, ops, byID, f) })
}

// treeCalls returns the operations that have succeeded with the updates that may have, and the updates that have failed.
func treeCalls(history []operation, f *findings) (all, failed []*treeCall) {
	var marks []mark
	for i := range history {
		c := &treeCall{op: &history[i], index: calls.Number(history[i].Index)}
		succeeded := c.op.Outcome == linearizability.OK
		if !succeeded && !c.isUpdate() {
			continue
		}

		var err error
		c.TreeRequest, err = calls.ParseTreeRequest(c.op.Value)
		if c.op.Outcome == linearizability.Failed { // an invalid one changes nothing
			failed = append(failed, c)
			continue
		}
		if err == nil && succeeded {
			c.reply, err = calls.Parse[calls.TreeReply](output(c.op))
			marks = append(marks, mark{c.op, c.index})
		}
		if err != nil {
			f.unclear = c.op.Name() + " must have a request and a reply of the workload trees: " + err.Error()
		}
		all = append(all, c)
	}

	reached := rising(marks)
	for _, c := range slices.Concat(all, failed) {
		c.floor = reached.before(c.op)
	}
	return all, failed
}

// withoutRetries checks the updates that have the idempotency key of an earlier one. None of them may have an effect of its own.
func withoutRetries(all []*treeCall, f *findings) []*treeCall {
	firsts := map[string]*treeCall{}
	return slices.DeleteFunc(all, func(c *treeCall) bool {
		first := firsts[c.op.Once]
		switch {
		case c.op.Once == "":
			return false
		case first == nil && c.reply.Reused:
			f.add("wrong-retry", c.op, nil, "%s was refused for its idempotency key, which no other request had", c)
		case first == nil:
			firsts[c.op.Once] = c
			return false
		case c.op.Outcome == linearizability.OK:
			checkRetry(c, first, f)
		}
		return true
	})
}

func checkRetry(retry, first *treeCall, f *findings) {
	isSameRequest := retry.op.Value == first.op.Value
	bothTell := retry.reply.Results != nil && first.reply.Results != nil
	isSameReply := retry.index == first.index && retry.reply.Refused == first.reply.Refused && retry.reply.NotANumber == first.reply.NotANumber &&
		(!bothTell || calls.Text(retry.reply.Results) == calls.Text(first.reply.Results))

	switch {
	case !isSameRequest && !retry.reply.Reused:
		f.add("wrong-retry", retry.op, []*operation{first.op}, "%s was not refused, although %s had its idempotency key", retry, first)
	case isSameRequest && !retry.reply.Reused && !retry.reply.Replayed && retry.index > first.index && first.index > 0:
		f.add("reapplied-retry", retry.op, []*operation{first.op}, "a retry got another reply: %s was executed at index %d, but %s had the same "+
			"idempotency key, and was executed at index %d", retry, retry.index, brief(first.op), first.index)
	case isSameRequest && (retry.reply.Reused || !isSameReply):
		f.add("wrong-retry", retry.op, []*operation{first.op}, "a retry got another reply: %s returned %s at index %d, but %s had returned %s at index %d",
			retry, retry.reply, retry.index, brief(first.op), first.reply, first.index)
	case isSameRequest && !retry.reply.Replayed:
		f.add("wrong-retry", retry.op, []*operation{first.op}, "%s was not marked as a retry of %s", retry, brief(first.op))
	}
}

// checkIndexes compares the indexes with real time, across all trees.
func checkIndexes(all []*treeCall, f *findings) {
	updates := map[calls.Number]*treeCall{}
	for _, c := range all {
		earlier := c.floor.op
		switch {
		case c.op.Outcome != linearizability.OK:
		case c.index == 0:
			f.add("wrong-index", c.op, nil, "%s has no index", c)
		case c.isUpdate() && updates[c.index] != nil:
			f.add("wrong-index", c.op, []*operation{updates[c.index].op}, "two updates have the index %d: %s and %s", c.index, updates[c.index], c)
		case c.isUpdate() && c.index <= c.floor.position:
			f.add("wrong-index", c.op, []*operation{earlier}, "%s has index %d, although %s had returned index %d, %s before it began",
				c, c.index, brief(earlier), c.floor.position, earlier.Gap(c.op))
		case c.isUpdate():
			updates[c.index] = c
		case c.op.Kind != calls.QueryStale && c.index < c.floor.position:
			f.add(linearizability.StaleRead, c.op, []*operation{earlier}, "%s is stale: it has index %d, although %s had returned index %d, %s before it began",
				c, c.index, brief(earlier), c.floor.position, earlier.Gap(c.op))
		case c.index < c.After:
			f.add(linearizability.StaleRead, c.op, nil, "%s has index %d, although its min_index was %d", c, c.index, c.After)
		}
	}
}

// checkServedStates finds a stale read with an older state than its node has served before.
func checkServedStates(all []*treeCall, f *findings) {
	marks := map[string][]mark{}
	for _, c := range all {
		if !c.isUpdate() && !c.isBackup() && !c.reply.Redirected {
			marks[c.op.Node] = append(marks[c.op.Node], mark{c.op, c.index})
		}
	}
	served := map[string]floors{}
	for node := range marks {
		served[node] = rising(marks[node])
	}

	for _, c := range all {
		earlier := served[c.op.Node].before(c.op)
		if c.op.Kind == calls.QueryStale && c.index < earlier.position {
			f.add("older-state", c.op, []*operation{earlier.op}, "a node went back: %s has index %d, although %s had returned index %d, %s before it began",
				c, c.index, brief(earlier.op), earlier.position, earlier.op.Gap(c.op))
		}
	}
}

// candidate is a state that a tree may have.
type candidate struct {
	tree
	applied []bool // for each update of unknown outcome
}

// treeHistory has the operations of one tree.
type treeHistory struct {
	answered        []*treeCall // in the order of their indexes
	unknown, failed []*treeCall // updates, in the order of their calls
}

// replayTree reports the first reply that no order of the updates of unknown outcome explains.
func replayTree(ctx context.Context, ops []operation, byID map[int64]*treeCall, f *findings) {
	var h treeHistory
	for i := range ops {
		switch c := byID[ops[i].ID]; {
		case c == nil || c.isBackup():
		case c.op.Outcome == linearizability.OK:
			h.answered = append(h.answered, c)
		case c.op.Outcome == linearizability.Failed:
			h.failed = append(h.failed, c)
		default:
			h.unknown = append(h.unknown, c)
		}
	}
	slices.SortStableFunc(h.answered, func(a, b *treeCall) int { return cmp.Compare(a.place(), b.place()) })

	switch fitting, before := h.replay(ctx); {
	case fitting == len(h.answered):
	case before == nil:
		f.unclear = fmt.Sprintf("the check of %s ended early: %v", ops[0].Key, context.Cause(ctx))
	default:
		h.reportWrongReply(ctx, fitting, before, f)
	}
}

// replay returns how many replies fit, and the plainest state before the first that does not. The state is nil if ctx has ended.
func (h treeHistory) replay(ctx context.Context) (fitting int, before tree) {
	candidates := []candidate{{tree{}, make([]bool, len(h.unknown))}}
	var reached calls.Number
	for i, c := range h.answered {
		if c.readsAt() > reached {
			candidates = withUnknown(ctx, candidates, h.unknown, c.readsAt())
		}
		if ctx.Err() != nil {
			return i, nil
		}

		plainest := maps.Clone(candidates[0].tree)
		candidates = slices.DeleteFunc(candidates, func(next candidate) bool {
			if c.reply.NotANumber {
				return !next.mayFindNoNumber(c.TreeRequest)
			}
			if !c.reply.Refused {
				next.learnFromConditions(c.If)
			}
			expected, ok := next.execute(c.TreeRequest, c.index)
			return !ok || !next.explains(c.reply, expected)
		})
		if len(candidates) == 0 {
			return i, plainest
		}
		reached = c.index
	}
	return len(h.answered), nil
}

// readsAt returns the index of the state that an answered operation has found.
func (c *treeCall) readsAt() calls.Number {
	if c.isUpdate() && c.index > 0 {
		return c.index - 1
	}
	return c.index
}

// place puts an update between the reads of the state before it and those of the state after it.
func (c *treeCall) place() calls.Number { return c.readsAt() + c.index }

// withUnknown adds the states that follow if updates of unknown outcome take effect up to an index.
func withUnknown(ctx context.Context, candidates []candidate, unknown []*treeCall, upTo calls.Number) []candidate {
	if len(unknown) == 0 || unknown[0].floor.position >= upTo { // they are in the order of their calls
		return candidates
	}

	var all []candidate
	known := map[string]bool{}
	add := func(c candidate) {
		name := calls.Text(c.tree) + calls.Text(c.applied)
		if !known[name] {
			known[name] = true
			all = append(all, c)
		}
	}
	for _, c := range candidates {
		add(c)
	}

	for i := 0; i < len(all) && ctx.Err() == nil; i++ {
		for n, update := range unknown {
			if all[i].applied[n] || update.floor.position >= upTo {
				continue
			}
			next := candidate{maps.Clone(all[i].tree), slices.Clone(all[i].applied)}
			next.applied[n] = true
			if _, ok := next.execute(update.TreeRequest, 0); ok {
				add(next)
			}
		}
	}
	return all
}
