package httpkv

import (
	"context"
	"fmt"
	"regexp"
	"slices"

	"raftlab/harness"
	"raftlab/internal/history/refusal"
	"raftlab/internal/sets"
	"raftlab/linearizability"
)

// This file is about stores in which only the leader serves: see Replies.Follower.

func (in *interpreter) isByFollower(operation string, got reply) bool {
	return slices.ContainsFunc(in.items, func(it item) bool { return it.meaning == follower && it.appliesTo(operation) && it.matches(got) })
}

// checkFollower returns an error if an item says that followers refuse reads, but all nodes serve them. It would hide a follower that is stuck.
func (t *trial) checkFollower(ctx context.Context) error {
	it, refusesReads := sets.Find(t.items, func(it item) bool { return it.meaning == follower && it.appliesTo("get") })
	if !t.isThorough || !refusesReads || len(t.nodes) == 1 {
		return nil
	}

	for _, node := range t.nodes {
		if read := t.get(ctx, node, t.put.op.Key); !read.contains(t.put.op.Value) || read.ServedBy != "" {
			return nil
		}
	}
	return outdated{t.store.wrong(string(follower), "%s declares that only the leader serves reads, but each node has served one; "+
		"name the operations that followers refuse, or delete it", it.written), it}
}

// learnFollower learns the undeclared refusals of a node that has left its put without an effect, if it also refuses a read or says that
// it is not the leader. The outcome of its writes stays unknown, so the line can cause no false violation.
func (t *trial) learnFollower(ctx context.Context, put exchange) {
	isOpen := func(e exchange) bool {
		return e.reply != nil && !e.reply.status.isRedirect() && t.meaningOf(e) == undeclared
	}
	mayRefuse := isOpen(put) || t.meaningOf(put) == follower
	if !t.isThorough || !mayRefuse || t.get(ctx, t.put.node, put.op.Key).contains(put.op.Value) {
		return
	}

	read := t.get(ctx, put.node, t.put.op.Key)
	refusesReads := isOpen(read) && !read.contains(t.put.op.Value)
	if !refusesReads && !refusal.ByFollower(put.reply.text()) {
		return
	}

	refusals := t.withOtherWrites(ctx, put)
	if refusesReads {
		refusals = slices.Insert(refusals, 1, read)
	}

	for _, e := range refusals {
		if !isOpen(e) {
			continue
		}
		pattern := t.refusalPattern(*e.reply)
		if len(t.servedLike(pattern)) > 0 {
			continue
		}

		if refusesReads && !t.contradictsItems(follower, pattern) {
			t.learn(follower, pattern, e, false)
			continue
		}

		// If followers serve reads, one that refuses them is stuck, so the item names its operation.
		t.learn(follower, string(e.op.Kind)+" "+pattern, e, false)
		if !refusesReads && e.op.Kind == linearizability.Put && e.reply.status.isPositive() {
			t.learnForTasks(pattern, e)
		}
	}
}

// contradictsItems reports whether a further item would give some reply two meanings, as any OK does beside "put OK".
func (t *trial) contradictsItems(m meaning, written string) bool {
	it, _ := parseItem(m, written) // learn reports the error
	with := interpreter{store: t.store, items: append(slices.Clone(t.items), it)}
	return with.checkItems() != nil
}

// learnForTasks declares a refusal with a 2xx for the tasks too. It would pass for an answer to member, which the user may add later.
func (t *trial) learnForTasks(pattern string, put exchange) {
	for _, task := range knownTasks {
		if task == harness.MemberTask || t.store.Tasks[task] != "" {
			t.learn(follower, string(task)+" "+pattern, put, false)
		}
	}
}

// servedLike returns the replies of the writer that an item matches.
func (t *trial) servedLike(pattern string) []reply {
	served := []reply{*t.read.reply}
	for _, o := range t.observed {
		served = append(served, *o.reply)
	}

	it, _ := parseItem(follower, pattern) // learn reports the error
	return sets.Filter(served, it.matches)
}

// setField matches a field that is true, a word or a message.
var setField = regexp.MustCompile(`"\w+": ?(true|"[A-Za-z_ ]+"|\{)`)

// refusalPattern returns an item for a refusal that, if possible, matches none of the writer's replies. It prefers a single field, such as
// "not_leader":true, because the replies to all operations share that.
func (t *trial) refusalPattern(refused reply) string {
	for _, field := range setField.FindAllString(refused.text(), -1) {
		pattern := fmt.Sprintf("%v %s", refused.status, field)
		if refusal.ByFollower(field) && len(t.servedLike(pattern)) == 0 {
			return pattern
		}
	}

	// A wildcard for the leader also matches the empty hint in a success.
	pattern := refused.loosePattern(t.nodes)
	return excluding(pattern, t.servedLike(pattern), []reply{refused})
}
