package judge

import (
	"context"
	"fmt"
	"slices"
	"time"

	"raftlab/linearizability"
)

// eventualRegisters checks registers whose reads may be stale. No result may show a value that no client has written. In the end, all nodes
// must return one value, which no acknowledged write has replaced. So only the last writes to a key can show a loss.
func eventualRegisters(ctx context.Context, ops []operation, o Options) Result {
	initial, guessed := o.Initial, false
	if initial == nil && !o.beginsEmpty {
		if value, found := firstValue(ops, sightings(ops)); found {
			initial, guessed = &value, true
		}
	}
	f := findings{notes: notesOf(ctx)}
	keys := f.eachKey(ctx, ops, func(ops []operation, f *findings) {
		r := newStaleRegister(ops, initial)
		if r.founded(f) {
			r.checkEnd(f, o.Initial == nil)
		}
	})
	r := f.result("no write is lost or invented", fmt.Sprintf("%s on %s; reads may be stale", count(len(ops), "operation"), count(keys,
		"key")))
	r.Initial, r.InitialGuessed = initial, guessed
	r.doubtGuess(ops, "nil")
	return r
}

type staleRegister struct {
	ops     []operation
	initial content
	writers map[content][]*operation // in the order of their calls, also those that have failed
}

func newStaleRegister(ops []operation, initial *string) *staleRegister {
	r := &staleRegister{ops: ops, writers: map[content][]*operation{}}
	if initial != nil && *initial != "nil" {
		r.initial = contentOf(initial)
	}
	for i := range ops {
		op := &ops[i]
		switch {
		case op.Kind == linearizability.Get:
		case op.Kind == linearizability.Delete || op.Origin != nil && op.Origin.ToNil:
			r.writers[content{}] = append(r.writers[content{}], op)
		default:
			r.writers[contentOf(&op.Value)] = append(r.writers[contentOf(&op.Value)], op)
		}
	}
	return r
}

// saw returns the content that the result of an operation shows.
func saw(op *operation) (c content, shows bool) {
	switch {
	case op.Kind == linearizability.Get && op.Outcome == linearizability.OK:
		return contentOf(op.Got), true
	case op.Swapped && op.Origin != nil && op.Origin.FromNil:
		return content{}, true
	}
	return contentOf(&op.Expect), op.Swapped
}

// mayHaveWritten reports whether a write can have taken effect.
func mayHaveWritten(op *operation) bool {
	return wrote(op) || op.Outcome != linearizability.OK && op.Outcome != linearizability.Failed
}

// founded checks that a client has written each value that a result shows, and that no two cas have replaced the same write.
func (r *staleRegister) founded(f *findings) bool {
	before, replaced := len(f.found), map[content]*operation{}
	for i := range r.ops {
		op := &r.ops[i]
		c, shows := saw(op)
		if !shows {
			continue
		}
		f.reads++
		if c == r.initial || !c.present { // a node may not have the key yet
			continue
		}
		writers := r.writers[c]
		first := slices.IndexFunc(writers, mayHaveWritten)
		switch {
		case len(writers) == 0:
			f.add(linearizability.NeverWritten, op, nil, "%s, but no operation on this key ever wrote %s", op.Says(), c.value)
		case first < 0:
			f.add(linearizability.PhantomFailure, op, writers[:1], "%s, although %s had failed or was refused", op.Says(), writers[0].Name())
		case op.Before(writers[first]):
			f.add(linearizability.FutureRead, op, writers[first:first+1], "%s, %s before %s began", op.Says(), op.Gap(writers[first]),
				writers[first].Name())
		case op.Swapped && len(writers) == 1 && replaced[c] != nil:
			f.add(linearizability.DoubleSwap, op, []*operation{replaced[c]},
				"%s and %s both swapped, but %s was written only once, so one of them is lost",
				replaced[c].Name(), op.Name(), c.value)
		case op.Swapped:
			replaced[c] = op
		}
	}
	return len(f.found) == before
}

// lastReads returns the reads that must show the end: those of the final phase, those that the file marks, or else the last one if no write
// was open at its call.
func (r *staleRegister) lastReads(e ending) (reads []*operation) {
	if len(e.reads) > 0 {
		return e.reads
	}
	marked, settled := slices.ContainsFunc(r.ops, markedFinal), time.Duration(0)
	for i := range r.ops {
		op := &r.ops[i]
		switch {
		case op.Kind != linearizability.Get && op.Outcome != linearizability.Failed:
			settled = max(settled, op.Call, op.Return)
			if !marked {
				reads = nil
			}
		case op.Outcome != linearizability.OK:
		case marked && markedFinal(*op):
			reads = append(reads, op)
		case !marked && op.Call > settled:
			reads = []*operation{op}
		}
	}
	return reads
}

// checkEnd checks the last reads. If `doubtsNil` is true, a read of nil in the file of another tool may mean nothing.
func (r *staleRegister) checkEnd(f *findings, doubtsNil bool) {
	e := endingOf(r.ops)
	reads := r.lastReads(e)
	switch {
	case len(reads) == 0 && slices.ContainsFunc(r.ops, func(op operation) bool { return wrote(&op) }):
		f.unclear = fmt.Sprintf("no read of %s began after its last write, so this write may be lost; end the test with a read", r.ops[0].Key)
		return
	case doubtsNil && len(r.writers) > 0 && slices.ContainsFunc(reads, func(op *operation) bool {
		return doubtfulNil(*op) &&
			r.replacer(op) != nil
	}):
		f.unclear = fmt.Sprintf("a last read of %s returned nil; say what this means with --assume %s or %s", r.ops[0].Key, nilEmpty, nilUnknown)
		return
	case len(reads) == 0:
		return
	}
	if slices.ContainsFunc(reads, func(op *operation) bool { return r.replacer(op) == nil }) {
		f.disagree(e, reads)
		return
	}
	lost := r.replacer(reads[0])
	f.addAtEnd(e, linearizability.LostWrite, reads[0], []*operation{lost}, "%s was acknowledged but is lost: in the end, %s, which is older",
		lost.Name(), reads[0].Says())
}

// replacer returns an acknowledged write that came before the read, and after each write of the value that the read has returned. If this
// value may be the newest one, it returns nil.
func (r *staleRegister) replacer(read *operation) *operation {
	c := contentOf(read.Got)
	writers := slices.DeleteFunc(slices.Clone(r.writers[c]), func(op *operation) bool { return !mayHaveWritten(op) || read.Before(op) })
	unique := len(writers) == 1 && c.present && c != r.initial
	settled := time.Duration(-1) // each write of the value had taken effect by then
	for _, w := range writers {
		if w.Outcome == linearizability.OK {
			settled = max(settled, w.Return)
		} else {
			settled = never
		}
	}
	var last *operation
	for i := range r.ops {
		op := &r.ops[i]
		shown, shows := saw(op)
		if unique && shows && shown == c {
			if op.Swapped && op.Before(read) && op != writers[0] {
				return op
			}
			settled = min(settled, op.Return)
		}
		if wrote(op) && op.Before(read) {
			last = op
		}
	}
	if last == nil || last.Call <= settled || slices.Contains(writers, last) {
		return nil
	}
	return last
}
