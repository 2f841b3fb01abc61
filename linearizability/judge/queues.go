package judge

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"raftlab/linearizability"
)

// unorderedQueues checks queues that promise no order. Each dequeued element was enqueued, and at most as often as it was dequeued,
// as in the model unordered-queue of Knossos. With `repeats`, a queue may deliver an element again, as jepsen.checker/total-queue allows.
//
// An acknowledged element is lost if the queue was found empty later, and no dequeue returned the element. For total-queue, each
// acknowledged element must leave, so with `repeats` an element that may still be in the queue makes the verdict UNKNOWN.
func unorderedQueues(repeats bool) func(context.Context, []linearizability.Operation, Options) Result {
	return func(ctx context.Context, ops []linearizability.Operation, _ Options) Result {
		f := findings{notes: notesOf(ctx)}
		f.eachKey(ctx, ops, func(key []linearizability.Operation, f *findings) { unorderedQueue(key, repeats, f) })
		return f.result("no element is lost or invented", count(f.reads, "dequeue")+" returned only enqueued elements")
	}
}

// failedAsEmpty reports whether a dequeue failed with an error that says that the queue had no element.
func failedAsEmpty(op linearizability.Operation) bool {
	return op.Kind == "dequeue" && op.Outcome == linearizability.Failed && slices.Contains([]string{"empty", "exhausted"}, strings.ToLower(strings.TrimPrefix(op.Error, ":")))
}

func unorderedQueue(ops []linearizability.Operation, repeats bool, f *findings) {
	enqueued, dequeued := map[string][]*linearizability.Operation{}, map[string][]*linearizability.Operation{}
	var empty *linearizability.Operation // the dequeue with the latest call that found nothing
	unknown := 0
	for i := range ops {
		op := &ops[i]
		switch {
		case repeats && failedAsEmpty(*op): // total-queue demands that the element leaves, whatever the error means
			empty = op
		case op.Outcome == linearizability.Failed:
		case op.Kind == "enqueue":
			enqueued[op.Value] = append(enqueued[op.Value], op)
		case op.Outcome != linearizability.OK:
			unknown++
		case op.Got == nil:
			empty = op
			f.reads++
		default:
			dequeued[*op.Got] = append(dequeued[*op.Got], op)
			f.reads++
		}
	}
	var missing []*linearizability.Operation
	for i := range ops {
		op := &ops[i]
		if op.Kind == "enqueue" && op.Outcome == linearizability.OK && len(dequeued[op.Value]) == 0 {
			if empty != nil && op.Before(empty) {
				missing = append(missing, op)
			}
			if repeats && f.unclear == "" && (empty == nil || empty.Phase != finalPhase) { // a run has the limit of the model queue
				f.unclear = fmt.Sprintf("%s was acknowledged, but no operation returned %s; it is lost, unless it is still in the queue or a dequeue of unknown outcome "+
					"removed it; end the test with a drain", op.Name(), op.Value)
			}
		}
		if op.Kind != "dequeue" || op.Outcome != linearizability.OK || op.Got == nil {
			continue
		}
		ins, outs := enqueued[*op.Got], dequeued[*op.Got]
		switch {
		case len(ins) == 0:
			f.add(linearizability.NeverWritten, op, nil, "%s, which no operation enqueued", op.Says())
		case op.Before(ins[0]):
			f.add(linearizability.FutureRead, op, ins[:1], "%s, %s before %s began", op.Says(), op.Gap(ins[0]), ins[0].Name())
		case !repeats && len(outs) > len(ins) && op == outs[len(ins)]:
			f.add("delivered-twice", op, outs[:len(ins)], "%s, and %s too: the element was delivered twice", outs[0].Says(), op.Says())
		}
	}
	if len(missing) > unknown { // a dequeue of unknown outcome can have removed one element
		lost := slices.MinFunc(missing, func(a, b *linearizability.Operation) int { return int(a.Return - b.Return) })
		f.addAtEnd(endingOf(ops), linearizability.LostWrite, empty, []*linearizability.Operation{lost},
			"%s is lost: %s showed that the queue was empty, and no operation returned %s", lost.Name(), empty.Name(), lost.Value)
	}
}
