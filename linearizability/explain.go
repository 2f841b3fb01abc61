package linearizability

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Pattern is a type of violation.
type Pattern string

const (
	NeverWritten     Pattern = "never-written"     // a value was read that no operation wrote
	PhantomFailure   Pattern = "phantom-failure"   // a failed operation took effect
	FutureRead       Pattern = "future-read"       // a value was read before it was written
	StaleRead        Pattern = "stale-read"        // an old value was read after a newer one was acknowledged or read
	LostWrite        Pattern = "lost-write"        // reads missed a write that was acknowledged or read before
	ResurrectedWrite Pattern = "resurrected"       // a deleted value came back
	DoubleSwap       Pattern = "double-swap"       // two cas operations replaced the same value
	WrongRefusal     Pattern = "wrong-refusal"     // a cas was refused although the key had the expected value
	Unordered        Pattern = "no-order-possible" // no order exists, and no other pattern applies
)

// Explanation says in one sentence why the operations on a key have no order.
type Explanation struct {
	Pattern    Pattern `json:"pattern"`
	Sentence   string  `json:"sentence"`
	Operations []int64 `json:"operations"` // ids of the operations that the sentence names; the first one shows the violation
}

// contradiction searches for two or three operations on one key that contradict each other, so that no order can contain
// them. If contradiction returns nil, the history may still not be linearizable.
func (r *valueIndex) contradiction(ctx context.Context) *Explanation {
	for _, rule := range []func(context.Context) *Explanation{
		r.unfounded, r.takenTwice, r.gone, r.refused, r.deletedAndBack, r.overwrittenAndBack,
	} {
		if e := rule(ctx); e != nil {
			return e
		}
	}
	return nil
}

// valueIndex groups the operations on a key by value. It works only if no two operations write the same value.
type valueIndex struct {
	values   []*valueUse // in the order in which the clients called the writes
	byValue  map[string]*valueUse
	absent   []*Operation // reads of an absent key
	deletes  []*Operation // including failed ones
	refusals []*Operation // refused cas
	readers  []*Operation // reads that returned a value, and cas that replaced one
	writes   []*Operation // operations that may have changed the key, including deletes
	final    []*Operation // the readers and reads of an absent key that were called after the last write
	single   bool         // all readers used the same node
}

// valueUse contains the operations that wrote, read or replaced one value.
type valueUse struct {
	value string
	write *Operation
	seen  []*Operation // reads that returned the value, and cas that replaced it, in the order of their calls
	taken []*Operation // cas that replaced the value; if the outcome is unknown, another operation saw the new value
	first *Operation   // the earliest return that proves that the key had the value, or nil
	last  *Operation   // the last operation in `seen`; if `seen` is empty, the write
}

// newValueIndex takes operations in the order of their calls.
func newValueIndex(ops []Operation) *valueIndex {
	r := &valueIndex{byValue: map[string]*valueUse{}}
	for i := range ops {
		op := &ops[i]
		switch {
		case op.Kind == Put, op.Kind == CAS:
			l := &valueUse{value: op.Value, write: op, last: op}
			r.values, r.byValue[op.Value] = append(r.values, l), l
		case op.Kind == Delete:
			r.deletes = append(r.deletes, op)
		}
		switch {
		case mayWrite(op):
			r.writes = append(r.writes, op)
		case op.Outcome == OK && op.Kind == CAS:
			r.refusals = append(r.refusals, op)
		case op.Outcome == OK && op.Kind == Get:
			if op.Got == nil {
				r.absent = append(r.absent, op)
			}
		}
	}
	for i := range ops {
		op := &ops[i]
		v, ok := sawValue(op)
		if !ok {
			continue
		}
		r.readers = append(r.readers, op)
		if l := r.byValue[v]; l != nil {
			l.seen = append(l.seen, op)
		}
	}
	for _, l := range r.values {
		if w := l.write; w.Kind == CAS && (changed(w) || isUnknown(*w) && len(l.seen) > 0) && r.byValue[w.Expect] != nil {
			r.byValue[w.Expect].taken = append(r.byValue[w.Expect].taken, w)
		}
		if changed(l.write) {
			l.first = l.write
		}
		for _, op := range l.seen {
			if l.first == nil || op.Return < l.first.Return {
				l.first = op
			}
			l.last = op
		}
	}
	for _, op := range slices.Concat(r.readers, r.absent) {
		if len(r.writes) > 0 && op.Call >= r.writes[len(r.writes)-1].Call {
			r.final = append(r.final, op)
		}
	}
	r.single = !slices.ContainsFunc(r.readers, func(op *Operation) bool { return op.Node != r.readers[0].Node })
	return r
}

// mayWrite reports whether the operation changed the key or may have changed it.
func mayWrite(op *Operation) bool {
	switch op.Kind {
	case Get:
		return false
	case CAS:
		return isUnknown(*op) || op.Swapped
	default:
		return op.Outcome != Failed
	}
}

// changed returns true if the operation certainly changed the key before it returned.
func changed(op *Operation) bool { return op.Outcome == OK && mayWrite(op) }

// sawValue returns the value that the key must have had, according to the result of the operation.
func sawValue(op *Operation) (string, bool) {
	switch {
	case op.Outcome != OK:
		return "", false
	case op.Kind == Get && op.Got != nil:
		return *op.Got, true
	case op.Kind == CAS && op.Swapped:
		return op.Expect, true
	default:
		return "", false
	}
}

// Before reports whether op returned before the client called the operation `other`. If the outcome of op is unknown, Before returns
// false, because op can take effect at any later time.
func (op *Operation) Before(other *Operation) bool { return ended(op) && op.Return < other.Call }

func ended(op *Operation) bool { return !isUnknown(*op) }

// mayFallBetween reports whether op may have taken effect between a and b.
func mayFallBetween(op, a, b *Operation) bool { return !op.Before(a) && !b.Before(op) }

func explain(p Pattern, ops []*Operation, format string, args ...any) *Explanation {
	e := &Explanation{Pattern: p, Sentence: fmt.Sprintf(format, args...)}
	for _, op := range ops {
		if op.Process >= 0 && !slices.Contains(e.Operations, op.ID) {
			e.Operations = append(e.Operations, op.ID)
		}
	}
	return e
}

// Name returns the name of the operation in messages and reports, such as "put v1 (#12 at n3)".
func (op *Operation) Name() string {
	if op.Process < 0 {
		return "the initial value " + show(op.Value)
	}
	what := op.function()
	switch {
	case op.Kind == CAS && what != string(CAS): // a mutex, whose values say nothing more
	case op.Kind == CAS:
		what += " " + show(op.Expect) + " to " + show(op.Value)
	default:
		if op.Value != "" {
			what += " " + show(op.Value)
		}
	}
	return what + " (" + op.where() + ")"
}

// function returns the name that the user knows.
func (op *Operation) function() string {
	if op.Origin != nil {
		return op.Origin.Function
	}
	return string(op.Kind)
}

func (op *Operation) where() string {
	place := fmt.Sprintf("#%d", op.ID)
	if op.Origin != nil && op.Origin.Line > 0 {
		place = fmt.Sprintf("line %d", op.Origin.Line)
	}
	if op.Node != "" {
		place += " at " + op.Node
	}
	if op.ServedBy != op.Node && op.ServedBy != "" && !strings.Contains(op.ServedBy, ":") { // a node name, not an address
		place += ", served by " + op.ServedBy
	}
	return place
}

// Says describes the operation and its result: "get (#12 at n3) returned v12".
func (op *Operation) Says() string {
	switch {
	case op.Process < 0:
		return op.Name()
	case op.Kind == Get && op.Got == nil:
		return op.Name() + " found nothing"
	case op.Got != nil:
		return op.Name() + " returned " + show(*op.Got)
	case op.Kind == CAS && op.Swapped && op.function() != string(CAS):
		return op.Name() + " was acknowledged"
	case op.Kind == CAS && op.Outcome == OK && op.Swapped:
		return op.Name() + " swapped"
	case op.Kind == CAS && op.Outcome == OK:
		return op.Name() + " was refused"
	case foundNoKey(op):
		return op.Name() + " found nothing to delete"
	case op.Outcome == OK && op.Value == "" && op.Kind != Delete:
		return op.Name() + " returned nothing"
	case op.Outcome == OK:
		return op.Name() + " was acknowledged"
	default:
		return op.Name() + " has an unknown outcome"
	}
}

// The function `proves` describes how op shows that the key had the value: op saw the value, or op wrote it and was acknowledged.
func proves(op *Operation, value string) string {
	if v, ok := sawValue(op); ok && v == value {
		return op.Says()
	}
	if op.Process < 0 {
		return "the initial value was " + show(op.Value)
	}
	return op.Name() + " was acknowledged"
}

// show shortens a value to 48 bytes, and quotes it unless it is a single word.
func show(value string) string { return shorten(value, 48) }

func shorten(value string, most int) string {
	plain := value != "" && !strings.ContainsFunc(value, func(c rune) bool {
		return c <= ' ' || c == '"' || c >= 0x7f
	})
	if len(value) > most {
		return strconv.Quote(value[:most/2]) + fmt.Sprintf("... (%d bytes)", len(value))
	}
	if plain {
		return value
	}
	return strconv.Quote(value)
}

func (op *Operation) untimed() bool { return op.Origin != nil && op.Origin.Untimed }

// Gap returns the rounded time from the return of op to the call of the operation `other`.
func (op *Operation) Gap(other *Operation) string {
	if op.untimed() {
		return "some time"
	}
	d := other.Call - op.Return
	switch {
	case d >= time.Second:
		return d.Round(10 * time.Millisecond).String()
	case d >= 10*time.Millisecond:
		return strings.Replace(d.Round(time.Millisecond).String(), "ms", " ms", 1)
	case d >= time.Millisecond:
		return strings.Replace(d.Round(100*time.Microsecond).String(), "ms", " ms", 1)
	case d >= time.Microsecond:
		return fmt.Sprintf("%d µs", d.Microseconds())
	default:
		return fmt.Sprintf("%d ns", max(0, d.Nanoseconds()))
	}
}

func sortByReturn(ops []*Operation) {
	slices.SortFunc(ops, func(a, b *Operation) int { return cmp.Compare(a.Return, b.Return) })
}
