package judge

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"raftlab/linearizability"
)

// registers checks that each key is a linearizable register.
func registers(ctx context.Context, ops []linearizability.Operation, o Options) Result {
	r := Result{Initial: o.Initial}
	if r.Initial == nil {
		if value, found := firstValue(ops); found {
			r.Initial, r.InitialGuessed = &value, true
		}
	}
	limits := o.Limits
	if limits.Initial = r.Initial; r.Initial != nil && *r.Initial == "nil" {
		limits.Initial = nil
	}
	limits.Timeout = cmp.Or(limits.Timeout, time.Minute)
	limits.KeyTimeout = cmp.Or(limits.KeyTimeout, limits.Timeout)
	report := linearizability.Check(ctx, ops, limits)
	f := report.Finding()
	r.Verdict, r.Reason = f.Verdict, f.Reason
	if certain := withoutNil(ops); f.Verdict == linearizability.Fail && o.Initial == nil && len(certain) < len(ops) {
		if again := linearizability.Check(ctx, certain, limits); again.Verdict == linearizability.Fail {
			report, f = again, again.Finding()
			r.Verdict, r.Reason = f.Verdict, f.Reason
		} else {
			r.Verdict = linearizability.Undecided
			r.Reason = "only reads of nil contradict the history, and Knossos accepts each of them; if nil means that the register was empty, say so with --initial nil: " + r.Reason
		}
	}
	r.failingKeys(ops, report)
	if len(r.Violations) > 1 {
		r.Reason += "; violations: " + counted(r.Violations)
	}
	if r.Verdict == linearizability.Fail && o.Initial == nil && r.Violations[linearizability.NeverWritten] > 0 {
		r.Reason += "; if the registers did not begin empty, give their first value with --initial"
	}
	about := cmp.Or(r.Reason, f.Examined)
	if r.InitialGuessed {
		about += fmt.Sprintf("; the first reads show the initial value %s", *r.Initial)
	}
	r.Checks = []Check{{Name: "linearizable", Verdict: r.Verdict, Reason: about}}
	return r
}

// withoutNil removes the reads of other tools that returned nil. Some clients return nil if the register is empty, and some if they do not
// know the value. The models of Knossos therefore accept every read of nil.
func withoutNil(ops []linearizability.Operation) []linearizability.Operation {
	return slices.DeleteFunc(slices.Clone(ops), func(op linearizability.Operation) bool {
		return op.Kind == linearizability.Get && op.Outcome == linearizability.OK && op.Got == nil && op.Origin != nil && !op.Origin.Absent
	})
}

// counted lists the patterns with the number of their keys, such as "lost-write on 1 key, stale-read on 3 keys".
func counted(violations map[linearizability.Pattern]int) string {
	var parts []string
	for _, pattern := range slices.Sorted(maps.Keys(violations)) {
		keys := "keys"
		if violations[pattern] == 1 {
			keys = "key"
		}
		parts = append(parts, fmt.Sprintf("%s on %d %s", pattern, violations[pattern], keys))
	}
	return strings.Join(parts, ", ")
}

// firstValue returns the value that all registers have before their first write, if the first reads show one. A read shows it if it
// began before any write was acknowledged, and returned before any operation that writes this value was called.
//
// Only numbers count, because tests begin registers with 0. Any other value that no operation wrote is more likely a violation.
func firstValue(ops []linearizability.Operation) (string, bool) {
	found := map[string]bool{}
	for _, key := range linearizability.ByKey(ops) {
		acknowledged := time.Duration(math.MaxInt64)
		written := map[string]time.Duration{} // when the first write of each value was called
		for i := range key {
			op := &key[i]
			if op.Kind == linearizability.Get || op.Kind == linearizability.CAS && op.Outcome == linearizability.Failed {
				continue // most failed cas found another value, and wrote nothing
			}
			if _, twice := written[op.Value]; !twice {
				written[op.Value] = op.Call
			}
			if op.Outcome == linearizability.OK && (op.Kind != linearizability.CAS || op.Swapped) {
				acknowledged = min(acknowledged, op.Return)
			}
		}
		for i := range key {
			op := &key[i]
			value, saw := "nil", op.Outcome == linearizability.OK && op.Kind == linearizability.Get
			if op.Got != nil {
				value = *op.Got
			}
			if op.Kind == linearizability.CAS && op.Swapped {
				value, saw = op.Expect, true
			}
			if at, ever := written[value]; saw && op.Call < acknowledged && (!ever || at > op.Return) {
				found[value] = true
			}
		}
	}
	if len(found) != 1 {
		return "", false // no read shows the initial value, or the reads contradict each other
	}
	for value := range found {
		_, err := strconv.ParseFloat(value, 64)
		return value, err == nil
	}
	return "", false
}
