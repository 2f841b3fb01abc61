package judge

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sort"

	"raftlab/internal/history/calls"
	"raftlab/linearizability"
)

// versions checks the reads of each feed. Reads of the present alone prove nothing about the past.
func versions(ctx context.Context, history []operation, f *findings) int {
	keys := f.eachKey(ctx, history, versionsKey)
	if f.reads == 0 && f.unclear == "" {
		f.lacks("no read at an old position returned a key, so the checker could not find a violation")
	}
	return keys
}

// feedRead is a successful read of a feed.
type feedRead struct {
	op *operation
	calls.Message
}

// versionsKey requires that each read returns the keys as the changes up to its position have left them.
func versionsKey(ops []operation, found *findings) {
	f := newFeed(found)
	f.deletesPlaced = true
	var past, present []feedRead
	for i := range ops {
		op := &ops[i]
		if op.Kind != calls.ReadAt && op.Kind != calls.ChangeAt {
			f.addChange(op)
			continue
		}
		input, inputErr := calls.Parse[calls.Version](op.Value)
		got, err := calls.Parse[struct {
			Position *calls.Number
			State    map[string]string
		}](output(op))
		position := *cmp.Or(got.Position, new(calls.Number))
		if op.Kind == calls.ChangeAt {
			f.enter(op, input.Changes, position)
		}
		switch {
		case inputErr != nil:
			f.unclear = op.Name() + " must have a JSON object with the position `at`"
		case op.Outcome != linearizability.OK:
		case err != nil || got.State == nil || got.Position == nil:
			f.unclear = brief(op) + " must return a JSON object with `position` and `state`"
		case input.At == 0:
			present = append(present, feedRead{op, calls.Message{Position: position, State: got.State}})
		default:
			past = append(past, feedRead{op, calls.Message{Position: input.At, State: got.State}})
			f.reads += min(1, len(got.State))
		}
	}
	if f.unclear != "" {
		return // without all changes, a correct value could look invented
	}
	f.order()
	f.fresh(present)
	for _, v := range slices.Concat(past, present) {
		f.state(v.op, v.Message)
		f.claims = append(f.claims, mark{v.op, v.Position})
	}
	for _, v := range present {
		f.presents = append(f.presents, mark{v.op, v.Position})
	}
	f.checkClaims()
	f.checkIdleDeletes()
}

// fresh checks that each read of the present has the changes that were acknowledged, or read, before it began.
func (f *feed) fresh(reads []feedRead) {
	slices.SortStableFunc(reads, func(a, b feedRead) int { return cmp.Compare(a.op.Return, b.op.Return) })
	newest := slices.Clone(reads) // of the reads up to this one
	for i, v := range reads {
		if i > 0 && newest[i-1].Position > v.Position {
			newest[i] = newest[i-1]
		}
		before := sort.Search(i, func(j int) bool { return !reads[j].op.Before(v.op) })
		if next := f.next(v.Position); next != nil && next.witness.Before(v.op) {
			f.add("old-position", v.op, []*operation{next.witness}, "%s found the feed at position %d, although %s, %s before it began",
				brief(v.op), v.Position, next.says(), next.witness.Gap(v.op))
		} else if before > 0 && newest[before-1].Position > v.Position && !maps.Equal(newest[before-1].State, v.State) {
			earlier := newest[before-1]
			f.add("old-position", v.op, []*operation{earlier.op}, "%s found the feed at position %d, although %s had found position %d, %s before it began",
				brief(v.op), v.Position, brief(earlier.op), earlier.Position, earlier.op.Gap(v.op))
		}
	}
}
