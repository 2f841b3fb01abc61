package etcd

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/anishathalye/porcupine"

	"raftlab/linearizability"
	"raftlab/linearizability/internal/search"
)

// Contradiction says how a response that no order explains differs from the store, in words that can follow the name of the request.
// It returns nothing if it finds no difference in a key or in the revision. `ops` are the operations that were checked.
func (r Report) Contradiction(ctx context.Context, ops []linearizability.Operation, id int64) string {
	culprit := r[id-1]
	if !culprit.hasRevision() {
		return ""
	}

	shown := culprit.Output.Revision
	if culprit.HasWritten() {
		shown--
	}
	var reached int64 // before its call
	for _, op := range r {
		if op.IsAnswered() && op.hasRevision() && op.Return < culprit.Call {
			reached = max(reached, op.Output.Revision)
		}
	}

	last := r.storeWithout(ctx, ops, id)
	last.compacted = 0 // the snapshots are still there
	var difference string
	past, exists := last.at(cmp.Or(max(0, culprit.Input.Range.Revision), max(shown, reached)))
	if exists {
		difference = culprit.difference(past)
	}

	stale := fmt.Sprintf("revision %d, although revision %d had been returned before its call", culprit.Output.Revision, reached)
	switch {
	case shown < reached && difference != "":
		return difference + "; its response has " + stale
	case shown < reached:
		return "returned " + stale
	}
	return difference
}

// SharingRevision returns the ID of another write that overlaps the given one and has its revision, or zero.
func (r Report) SharingRevision(id int64) int64 {
	write := r[id-1]
	return 1 + int64(slices.IndexFunc(r, func(op *Operation) bool {
		overlaps := op != write && op.Return >= write.Call && op.Call <= write.Return
		return overlaps && op.Output.Revision == write.Output.Revision && op.HasWritten() && write.HasWritten()
	}))
}

// explanationSteps limits the search for each operation. It may meet a second violation, which needs no proof.
const explanationSteps = 1000

// storeWithout returns the store after the longest order that it finds if one request need not take effect.
func (r Report) storeWithout(ctx context.Context, ops []linearizability.Operation, id int64) store {
	model := r.Model()
	p := search.Problem{Init: model.Init(), Equal: model.Equal, Hash: model.Hash}
	var history []porcupine.Operation
	for _, op := range ops {
		history = append(history, porcupine.Operation{Input: op, Output: op.Result})
		p.Operations = append(p.Operations, search.Operation{Call: int64(op.Call), Return: int64(op.Return), Optional: op.Outcome != linearizability.OK})
	}
	p.Step = func(state any, op int) (bool, any) { return model.Step(state, history[op].Input, history[op].Output) }

	// The hint still learns from the response which writes without one have taken effect.
	hinted := p.With([]search.Hint{r.Hint}, history)
	hinted.Operations[slices.IndexFunc(ops, func(op linearizability.Operation) bool { return op.ID == id })].Optional = true

	found := search.Solve(hinted, func(steps, _ int64) bool {
		return ctx.Err() == nil && steps < explanationSteps*int64(len(ops))
	})
	state := p.Init
	for _, op := range found.Order {
		_, state = p.Step(state, op)
	}
	return state.(store)
}

// difference compares the response with the keys that the request has met. It ends at the first write of a transaction.
func (op *Operation) difference(s *snapshot) string {
	if op.Input.Type == rangeType {
		return op.Output.Range.difference(s, op.Input.Range)
	}

	txn := op.Input.Txn
	failing := slices.IndexFunc(txn.Conditions, func(c condition) bool { return !c.holds(s.entries) })
	switch {
	case failing >= 0 && !op.Output.Txn.Failure:
		return s.contradicts("a met condition", txn.Conditions[failing].Key)
	case failing < 0 && op.Output.Txn.Failure && len(txn.Conditions) > 0:
		return s.contradicts("a failed condition", txn.Conditions[0].Key)
	}

	for i, step := range txn.branch(op.Output.Txn.Failure) {
		got := op.Output.result(i)
		_, _, exists := find(s.entries, step.Delete.Key)
		switch {
		case step.Type == deleteStep && exists != (got.Deleted > 0):
			return s.contradicts(fmt.Sprint(got.Deleted, " deleted"), step.Delete.Key)
		case step.Type != rangeStep:
			return ""
		case !got.shows(s.entries, step.Range):
			return got.difference(s, step.Range)
		}
	}
	return ""
}

// difference names the first key in which the result differs from a range of the snapshot.
func (r result) difference(s *snapshot, keys keyRange) string {
	held, count := keys.of(s.entries)
	for i := range max(len(r.KVs), len(held)) {
		switch {
		case i == len(r.KVs) || i < len(held) && held[i].Key < r.KVs[i].Key:
			return s.contradicts("nothing", held[i].Key)
		case i == len(held) || !r.KVs[i].shows(held[i], keys):
			return s.contradicts(r.KVs[i].describe(), r.KVs[i].Key)
		}
	}
	if r.Count != count {
		return fmt.Sprintf("returned the count %d, but the store held %d such keys at revision %d", r.Count, count, s.revision)
	}
	return ""
}

func (s *snapshot) contradicts(returned, key string) string {
	held := "nothing"
	_, e, exists := find(s.entries, key)
	if exists {
		held = e.describe()
	}
	return fmt.Sprintf("returned %s for the key %q, but at revision %d the store held %s", returned, key, s.revision, held)
}

func (kv keyValue) describe() string {
	return fmt.Sprintf("%q (version %d, written at revision %d)", kv.Value, kv.Version, kv.ModRevision)
}
