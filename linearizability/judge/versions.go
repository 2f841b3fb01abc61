package judge

import (
	"context"

	"raftlab/internal/calls"
	"raftlab/linearizability"
)

// versions checks the reads of each feed at its positions.
func versions(ctx context.Context, history []operation, f *findings) int {
	return f.eachKey(ctx, history, versionsKey)
}

// versionsKey requires that each read returns the keys as the changes up to its position have left them, and that a read of the present
// has a position with all changes that were acknowledged before.
func versionsKey(ops []operation, found *findings) {
	type read struct {
		op *operation
		calls.Message
		now bool
	}
	f := newFeed(found)
	var reads []read
	for i := range ops {
		op := &ops[i]
		if op.Kind != calls.ReadAt && op.Kind != calls.ChangeAt {
			f.addChange(op)
			continue
		}
		input, inputErr := calls.Parse[calls.Version](op.Value)
		got, err := calls.Parse[calls.Message](output(op))
		if inputErr != nil {
			f.unclear = op.Name() + " must have a JSON object with the position `at`"
			continue
		}
		if op.Kind == calls.ChangeAt {
			f.enter(op, input.Changes, got.Position)
		}
		if op.Outcome != linearizability.OK {
			continue
		}
		if err != nil || got.State == nil {
			f.unclear = brief(op) + " must return a JSON object with `position` and `state`"
		}
		if input.At > 0 {
			got.Position = input.At
		}
		reads = append(reads, read{op, got, input.At == 0})
	}
	if f.unclear != "" {
		return // without all changes, a correct value could look invented
	}
	f.order()
	for _, r := range reads {
		if next := f.next(r.Position); r.now && next != nil && next.witness.Before(r.op) {
			f.add("old-position", r.op, []*operation{next.witness}, "%s found the feed at position %d, although %s, %s before it began",
				brief(r.op), r.Position, next.says(), next.witness.Gap(r.op))
			continue
		}
		f.state(r.op, r.Message)
	}
}
