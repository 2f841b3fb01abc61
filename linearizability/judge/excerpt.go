package judge

import (
	"context"
	"slices"

	"raftlab/linearizability"
)

// excerptMargin is the number of operations that an excerpt has before the first one that an explanation names.
const excerptMargin = 1000

// failsLocally reports whether the operations around each violation are wrong by themselves, whatever the initial value is and whatever
// the reads of nil mean. This spares a long history the checks of these doubts.
func failsLocally(ctx context.Context, ops []operation, failing []linearizability.KeyReport, limits linearizability.Options) bool {
	byKey := map[string][]*operation{}
	for _, k := range failing {
		byKey[k.Key] = []*operation{}
	}
	for i := range ops {
		if list, fails := byKey[ops[i].Key]; fails {
			byKey[ops[i].Key] = append(list, &ops[i])
		}
	}

	limits.MemoryBytes = 8 << 20 // only a quick answer helps
	for _, k := range failing {
		if k.Explanation == nil || k.Lost {
			return false
		}
		around := excerpt(byKey[k.Key], k.Explanation.Operations)
		if linearizability.Check(ctx, around, limits).Verdict != linearizability.Fail {
			return false
		}
	}
	return true
}

// excerpt returns a history that is linearizable if the operations on the key are. It ends with the first of the named operations, and
// begins with a write shortly before all of them. It is empty if the meaning of nil matters.
func excerpt(key []*operation, named []int64) (kept []operation) {
	from, end := len(key), never
	for i, op := range key {
		switch {
		case !slices.Contains(named, op.ID):
		case doubtfulNil(*op):
			return nil
		case op.Outcome == linearizability.OK:
			from = min(from, i)
			if op.ID == named[0] {
				end = op.Return
			}
		}
	}
	earlier := key[max(0, from-excerptMargin):]
	at := slices.IndexFunc(earlier, wrote)
	if at < 0 {
		return nil
	}
	first := earlier[at]

	for _, original := range key {
		if original.Call > end || original.Before(first) || original.Outcome == linearizability.Failed || doubtfulNil(*original) {
			continue
		}

		op := *original
		if op.Origin != nil {
			if op.Origin.FromNil || op.Origin.ToNil {
				return nil
			}
			op.Origin = &linearizability.Origin{Function: op.Origin.Function} // versions count the writes that are left out
		}

		// An operation that overlaps the beginning or the end may have seen a write that is left out.
		overlaps := op.Outcome == linearizability.OK && (!first.Before(original) || op.Return > end)
		switch {
		case overlaps && !wrote(original):
			continue
		case overlaps && op.Kind == linearizability.CAS:
			op.Kind, op.Expect, op.Swapped = linearizability.Put, "", false
		}
		kept = append(kept, op)
	}
	return kept
}
