package judge

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"raftlab/internal/sorted"
	"raftlab/linearizability"
)

// A file does not say with which value its registers and counters began. Tests begin them empty or with 0. Any other value that the first
// reads show can be the initial value or a violation, and only Options.Initial can tell.

// sighting is a value that an operation saw although no write to its key had been acknowledged before its call.
type sighting struct {
	key, value string
	certain    bool // no write of this value had been called either, so it is the initial value or a violation
}

// sightings returns all values that can be initial ones, each once for a key. The operations are in the order of their calls.
func sightings(ops []linearizability.Operation) []sighting {
	type start struct {
		acknowledged time.Duration
		ops          []*linearizability.Operation // that were called before then, or while one of those was open
		until        time.Duration
	}
	starts := map[string]*start{}
	for i := range ops {
		op := &ops[i]
		s := starts[op.Key]
		if s == nil {
			s = &start{acknowledged: math.MaxInt64}
			starts[op.Key] = s
		}
		if op.Call <= s.acknowledged && op.Outcome == linearizability.OK {
			s.until = max(s.until, op.Return)
		}
		if op.Call <= max(s.acknowledged, s.until) {
			s.ops = append(s.ops, op)
		}
		if wrote(op) {
			s.acknowledged = min(s.acknowledged, op.Return)
		}
	}
	var all []sighting
	for key, s := range sorted.All(starts) {
		written := map[string]time.Duration{} // when the first write of each value was called
		for _, op := range slices.Backward(s.ops) {
			// Most failed cas found another value, and wrote nothing.
			if op.Kind != linearizability.Get && (op.Kind != linearizability.CAS || op.Outcome != linearizability.Failed) {
				written[op.Value] = op.Call
			}
		}
		seen := map[sighting]bool{}
		for _, op := range s.ops {
			value, saw := "nil", op.Outcome == linearizability.OK && op.Kind == linearizability.Get
			if op.Got != nil {
				value = *op.Got
			}
			if op.Kind == linearizability.CAS && op.Swapped {
				value, saw = op.Expect, true
			}
			at, ever := written[value]
			if next := (sighting{key, value, !ever || at > op.Return}); saw && op.Call <= s.acknowledged && !seen[next] {
				seen[next], all = true, append(all, next)
			}
		}
	}
	return all
}

// firstValue returns the value with which the registers must have begun, if the first reads agree on one.
func firstValue(ops []linearizability.Operation, seen []sighting) (value string, found bool) {
	for _, s := range seen {
		if !s.certain {
			continue
		}
		if found && s.value != value {
			return "", false
		}
		value, found = s.value, true
	}
	return value, found && credible(ops, value)
}

// credible reports whether a test may have begun its registers with the value: a number, or in the file of another tool, a text that no
// client writes.
func credible(ops []linearizability.Operation, value string) bool {
	if _, err := strconv.ParseFloat(value, 64); err == nil {
		return true
	}
	return value != "nil" && !slices.ContainsFunc(ops, func(op linearizability.Operation) bool {
		return op.Origin == nil || op.Kind != linearizability.Get && op.Value == value
	})
}

// doubtGuess withdraws a PASS that needs a guessed initial value, unless it is the usual 0 and nothing shows that keys began absent.
func (r *Result) doubtGuess(ops []linearizability.Operation, otherwise string) {
	if r.Verdict != linearizability.Pass || !r.InitialGuessed {
		return
	}
	// Maelstrom's name for the error 20 of its key-value workload, as its histories have it.
	absent := func(op linearizability.Operation) bool { return strings.Contains(op.Error, "key-does-not-exist") }
	if *r.Initial != "0" || slices.ContainsFunc(ops, absent) {
		r.withdraw(fmt.Sprintf("the first reads return %s before any client wrote it: the verdict is PASS with --initial %[1]s, and FAIL with --initial %s", *r.Initial, otherwise))
	}
}

// doubtEmptyStart withdraws a FAIL of registers that were taken to begin empty, if an initial value explains the history.
//
// An initial value that a client also writes needs a search, even if the check itself needed none. So a value is tried only if
// the violation vanishes without the results that can have shown it, and the search then gets little memory.
func (r *Result) doubtEmptyStart(ctx context.Context, ops []operation, seen []sighting, limits linearizability.Options) {
	if r.Verdict != linearizability.Fail || len(r.Keys) == 0 {
		return
	}
	key := r.Keys[0].Key
	seen = slices.DeleteFunc(slices.Clone(seen), func(s sighting) bool { return s.key != key || !credible(ops, s.value) })
	if len(seen) == 0 {
		return
	}
	failing := slices.DeleteFunc(slices.Clone(ops), func(op operation) bool { return op.Key != key })
	sweep := limits
	if writesOnce(failing) {
		n := int64(len(failing))
		sweep.MemoryBytes = 1 << 20
		limits.MemoryBytes = min(cmp.Or(limits.MemoryBytes, 1<<30), 16<<20+n*n/2+n<<11) // a search needs n*n/8 without any step back
	}
	fails := func(ops []operation, limits linearizability.Options) bool {
		return linearizability.Check(ctx, ops, limits).Verdict == linearizability.Fail
	}
	if fails(blind(failing, nil), sweep) {
		return
	}
	for _, s := range seen {
		limits.Initial, sweep.Initial = &s.value, new("\x00the initial value")
		if fails(blind(failing, &s.value), sweep) || fails(failing, limits) {
			continue
		}
		// A number that a client also wrote is an unlikely initial value, so it counts only if it makes the whole history pass.
		if v := linearizability.Check(ctx, ops, limits).Verdict; v == linearizability.Pass || v != linearizability.Fail && (s.certain || s.value == "0") {
			r.withdraw(fmt.Sprintf("the first reads return %s: the verdict is %s with --initial %[1]s, and FAIL with --initial nil", s.value, v))
			return
		}
	}
}

// writesOnce reports whether no value is written twice. The checker then needs no search.
func writesOnce(ops []operation) bool {
	written := map[string]bool{}
	for i := range ops {
		if op := &ops[i]; op.Outcome != linearizability.Failed && (op.Kind == linearizability.Put || op.Kind == linearizability.CAS) {
			if written[op.Value] {
				return false
			}
			written[op.Value] = true
		}
	}
	return true
}

// blind returns the operations on a key without the results that can have shown an initial value: this one, or any if it is nil. If what is
// left is wrong, this value explains nothing.
func blind(ops []operation, value *string) (left []operation) {
	acknowledged := never
	for i := range ops {
		if wrote(&ops[i]) {
			acknowledged = min(acknowledged, ops[i].Return)
		}
	}
	for _, op := range ops {
		cas := op.Kind == linearizability.CAS
		switch {
		case op.Call > acknowledged:
		case cas && op.Outcome == linearizability.OK && !op.Swapped:
			continue
		case op.Kind == linearizability.Get && (value == nil || op.Got != nil && *op.Got == *value):
			continue
		case cas && (value == nil || op.Expect == *value):
			op.Kind, op.Expect, op.Swapped = linearizability.Put, "", false
		}
		left = append(left, op)
	}
	return left
}

// wrote reports whether an operation on a register has certainly changed it.
func wrote(op *operation) bool {
	return op.Outcome == linearizability.OK && op.Kind != linearizability.Get && (op.Kind != linearizability.CAS || op.Swapped)
}
