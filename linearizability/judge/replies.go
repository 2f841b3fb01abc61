package judge

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"raftlab/internal/history/memory"
	"raftlab/internal/history/models"
	"raftlab/linearizability"
	"raftlab/linearizability/internal/jepsen"
	"raftlab/linearizability/internal/mapping"
)

// The record of another tool can prove more than an Operation holds: the value that a write has replaced, whether a delete has found its
// key, or a version. A write that has only looked at its key becomes a read. A second check covers the keys with other such replies.

// replies has a reply for each operation, by its ID. It is nil if none proves anything.
type replies []mapping.Reply

func (all replies) of(op *operation) *mapping.Reply { return &all[op.ID-1] }

// withReplies are the models whose objects have one value at each time.
var withReplies = []string{"registers", "strings", "counter", linearizableCounter}

// replyBytes is the memory for a reply, and for its place in the list of its key.
const replyBytes = 80

// readReplies makes reads of the writes that have only looked at their key, and returns the other replies.
func readReplies(h jepsen.History, ops []operation, o Options) (all replies, err error) {
	isStrict := o.Model == "" || slices.Contains(withReplies, models.Name(o.Model))
	for i, reply := range h.Replies() {
		if isStrict && len(ops) == h.Len() && makeRead(&ops[i], reply) {
			reply = mapping.Reply{HasVersion: reply.HasVersion, Version: reply.Version, StoreRevision: reply.StoreRevision}
		}
		if reply == (mapping.Reply{}) {
			continue
		}

		if all == nil {
			err = memory.Room(int64(len(ops)) * replyBytes)
			if err != nil {
				return nil, err
			}
			all = make(replies, len(ops))
		}
		all[i] = reply
	}
	return all, nil
}

// makeRead changes a delete or a cas that has found no key, and a cas that has found another value than the expected one.
func makeRead(op *operation, reply mapping.Reply) bool {
	seen := cmp.Or(reply.Previous, reply.Current)
	hasSeen := reply.Absent && seen == "" || reply.HasPrevious != reply.HasCurrent && !reply.Absent && seen != "0"
	isIdleDelete := op.Kind == linearizability.Delete && reply.Absent && seen == ""
	isRightlyRefused := op.Kind == linearizability.CAS && !op.Swapped && hasSeen && seen != expectedBy(op)
	if reply.Conditional || !isIdleDelete && !isRightlyRefused {
		return false
	}

	op.Kind = linearizability.Get
	op.Value = ""
	op.Expect = ""
	op.Origin.Absent = seen == ""
	op.Result = linearizability.Result{Outcome: linearizability.OK}
	if seen != "" {
		op.Got = &seen
	}
	return true
}

// checkReplies adds the second check, unless the values alone have failed or depend on a guess.
func (r *Result) checkReplies(ctx context.Context, read reading, o Options) {
	isWithdrawn := slices.ContainsFunc(r.Checks, func(c Check) bool { return c.Name == oneReading })
	switch {
	case read.replies == nil || r.Verdict == linearizability.Fail || isWithdrawn:
		return
	case !slices.Contains(withReplies, r.Model):
		r.Include(Check{Name: "left out", Verdict: linearizability.Pass, Reason: "the model " + r.Model + " uses no versions, and no results of writes"})
		return
	}

	ops := read.history.Operations
	m := keyModel{replies: read.replies, countsWrites: read.countsWrites, initial: cmp.Or(r.Initial, o.Initial)}
	f := read.replies.checkStoreRevisions(ops)
	isNamed := false
	if f.Verdict == linearizability.Pass && r.Model == "strings" {
		f, isNamed = contradictingTexts(ctx, read.replies.withOldTexts(ops), m.first().value)
	}
	if f.Verdict != linearizability.Fail {
		f = m.check(ctx, ops, o.Limits)
	}
	if f.Verdict == linearizability.Fail && !isNamed {
		f.Reason += read.replies.describe(ops, f.Operations)
	}

	lacksOnlyReads := len(r.Checks) == 1 && r.Checks[0].Name == "reads"
	if lacksOnlyReads && read.replies.followWrites(ops) {
		*r = Result{Model: r.Model, Counts: r.Counts}
	}
	r.Found(ops, "replies", f)
	if r.Violation != nil {
		r.Keys = []linearizability.KeyReport{r.Violation.Report(ops)}
	}
}

// withOldTexts returns the operations with a read for each write that has returned the old text. It returns none if no write has, or if a
// write has a condition.
func (all replies) withOldTexts(ops []operation) (withReads []operation) {
	hasCondition := slices.ContainsFunc(all, func(r mapping.Reply) bool { return r.Conditional || r.Compared })
	if hasCondition || !slices.ContainsFunc(all, func(r mapping.Reply) bool { return r.HasPrevious }) {
		return nil
	}

	for _, op := range ops {
		withReads = append(withReads, op)
		reply := all.of(&op)
		if op.Outcome == linearizability.OK && reply.HasPrevious && reply.Previous != "0" { // which may stand for an absent key
			op.Kind = linearizability.Get
			op.Got = &reply.Previous
			withReads = append(withReads, op)
		}
	}
	return withReads
}

// showCounter reports whether a history has only additions, and these return the count. Without that, they could be those of a set.
func (all replies) showCounter(ops []operation) bool {
	hasCount := slices.ContainsFunc(all, func(r mapping.Reply) bool { return r.HasCurrent || r.HasPrevious })
	return hasCount && !slices.ContainsFunc(ops, func(op operation) bool { return op.Kind != "add" })
}

// followWrites reports whether a reply shows a key after a write to it, so that the check can fail without any read.
func (all replies) followWrites(ops []operation) bool {
	first := map[string]*operation{} // acknowledged write, by key
	for i := range ops {
		op := &ops[i]
		isAnswered := op.Outcome == linearizability.OK || all[i].Refused
		showsKey := isAnswered && (all[i].Conditional || all[i].HasPrevious || all[i].HasCurrent && op.Kind == "add")
		if showsKey && first[op.Key] != nil && first[op.Key].Before(op) {
			return true
		}
		if wrote(op) && first[op.Key] == nil {
			first[op.Key] = op
		}
	}
	return false
}

// check searches each key with replies, unless its versions show a correct order.
func (m keyModel) check(ctx context.Context, ops []operation, limits linearizability.Options) linearizability.Finding {
	limits.Parallel = 1
	limits.Timeout = cmp.Or(limits.Timeout, time.Minute)
	ctx, cancel := context.WithTimeoutCause(ctx, limits.Timeout, fmt.Errorf("the check reached its time limit of %v", limits.Timeout))
	defer cancel()

	var keys []string
	byKey := map[string][]*operation{}
	for i := range ops {
		key := ops[i].Key
		if byKey[key] == nil {
			keys = append(keys, key)
		}
		byKey[key] = append(byKey[key], &ops[i])
	}
	keys = slices.DeleteFunc(keys, func(key string) bool {
		return !slices.ContainsFunc(byKey[key], func(op *operation) bool { return *m.of(op) != mapping.Reply{StoreRevision: m.of(op).StoreRevision} })
	})

	searched := 0
	var answered []operation // of the keys that need the search
	for _, key := range keys {
		before := len(answered)
		answered = m.appendAnswered(answered, byKey[key])
		if m.passesByVersions(answered[before:]) {
			answered = answered[:before]
			continue
		}

		searched++
		f, isObvious := m.sharedVersion(answered[before:])
		if isObvious {
			f.Reason = key + ": " + f.Reason
			return f
		}
	}

	worst := linearizability.Finding{Verdict: linearizability.Pass}
	if len(answered) > 0 {
		worst = linearizability.CheckModel(ctx, answered, m.porcupine(), limits, m.markReads)
	}
	if len(worst.Operations) > 0 {
		culprit := slices.IndexFunc(answered, func(op operation) bool { return op.ID == worst.Operations[0] })
		worst.Reason = answered[culprit].Key + ": " + worst.Reason
	}

	if worst.Verdict == linearizability.Pass {
		worst.CheckedBy = withUnsearched(worst.CheckedBy, len(byKey)-searched)
		worst.Examined = "versions and write results are consistent; " + worst.CheckedBy
	}
	return worst
}

// withUnsearched says who has checked the keys, given the text for those that needed a search.
func withUnsearched(searched string, others int) string {
	return fmt.Sprintf("%s, %d by raftlab's own checker, which needed no search", cmp.Or(searched, "0 keys checked by porcupine"), others)
}

// appendAnswered appends the operations that show or may change their key. A write that was refused for its version is one of them.
func (m keyModel) appendAnswered(list []operation, ops []*operation) []operation {
	for _, original := range ops {
		op := *original
		reply := m.of(original)
		switch {
		case reply.Refused || reply.Absent && op.Outcome == linearizability.Failed:
			op.Result = linearizability.Result{Outcome: linearizability.OK, Got: new("refused")}
		case reply.Compared && m.countsWrites && m.initial == nil:
			op.Result = linearizability.Result{Outcome: linearizability.OK, Got: new("ok-or-refused")}
		}

		isRead := op.Kind == linearizability.Get || op.Kind == "read"
		showsNothing := op.Outcome == linearizability.Failed || isRead && op.Outcome != linearizability.OK || doubtfulNil(op)
		if !showsNothing {
			list = append(list, op)
		}
	}
	return list
}

// checkStoreRevisions requires that the revision of the store never falls, and that each change raises it.
func (all replies) checkStoreRevisions(ops []operation) linearizability.Finding {
	var byCall []*operation
	for i := range ops {
		if all[i].StoreRevision > 0 {
			byCall = append(byCall, &ops[i])
		}
	}
	byReturn := slices.SortedFunc(slices.Values(byCall), func(a, b *operation) int { return cmp.Compare(a.Return, b.Return) })

	var highest *operation // of those that have returned
	for _, op := range byCall {
		for ; byReturn[0].Return < op.Call; byReturn = byReturn[1:] {
			if highest == nil || all.of(byReturn[0]).StoreRevision > all.of(highest).StoreRevision {
				highest = byReturn[0]
			}
		}
		if highest == nil {
			continue
		}

		least := all.of(highest).StoreRevision
		if wrote(op) && op.Kind != "read" && (op.Kind != linearizability.Delete || all.of(op).Existed) {
			least++
		}
		if all.of(op).StoreRevision < least {
			reason := fmt.Sprintf("the store has gone back to an older revision between %s and %s", highest.Name(), op.Name())
			return linearizability.Finding{Verdict: linearizability.Fail, Reason: reason, Operations: []int64{op.ID, highest.ID}}
		}
	}
	return linearizability.Finding{Verdict: linearizability.Pass}
}

// describe returns the replies of the operations that a violation names, as the end of its sentence.
func (all replies) describe(ops []operation, ids []int64) (text string) {
	for _, id := range ids {
		reply := all[id-1]
		var facts []string
		note := func(holds bool, fact ...any) {
			if holds {
				facts = append(facts, fmt.Sprint(fact...))
			}
		}
		note(reply.Conditional, "expected version ", reply.Expected)
		note(reply.Existed, "found the key")
		note(reply.Absent, "found no key")
		note(reply.HasPrevious, fmt.Sprintf("found %.48q", reply.Previous))
		note(reply.HasCurrent, fmt.Sprintf("left %.48q", reply.Current))
		note(reply.HasVersion, "returned version ", reply.Version)
		note(reply.StoreRevision > 0, "saw the store at revision ", reply.StoreRevision)
		if facts != nil {
			text += "; " + ops[id-1].Name() + " " + strings.Join(facts, " and ")
		}
	}
	return text
}
