package judge

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"raftlab/internal/sorted"
	"raftlab/linearizability"
)

// registers checks that each key is a linearizable register.
func registers(ctx context.Context, ops []linearizability.Operation, o Options) Result {
	r := Result{Initial: o.Initial}
	var seen []sighting
	if r.Initial == nil && !o.beginsEmpty {
		seen = sightings(ops)
		if value, found := firstValue(ops, seen); found {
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
	certain := ops
	isDoubtful := f.Verdict == linearizability.Fail && o.Initial == nil && !failsLocally(ctx, ops, report.Failing(), limits)
	if isDoubtful && slices.ContainsFunc(ops, doubtfulNil) {
		certain = slices.DeleteFunc(slices.Clone(ops), doubtfulNil)
		if again := linearizability.Check(ctx, certain, limits); again.Verdict == linearizability.Fail {
			report, f = again, again.Finding()
			r.Verdict, r.Reason = f.Verdict, f.Reason
		} else {
			r.Verdict = linearizability.Undecided
			r.Reason = fmt.Sprintf("only reads of nil contradict the history, and Knossos accepts each of them: the verdict is %s with --assume "+
				"%s, "+
				"and FAIL with --assume %s or --initial nil: %s", again.Verdict, nilUnknown, nilEmpty, r.Reason)
		}
	}
	r.failingKeys(ops, report)
	if len(r.Violations) > 1 {
		r.Reason += "; violations: " + counted(r.Violations)
	}
	if r.Verdict == linearizability.Fail && o.Initial == nil && !o.beginsEmpty && r.Violations[linearizability.NeverWritten] > 0 {
		r.Reason += "; if the registers did not start empty, set their initial value with --initial"
	}
	about := cmp.Or(r.Reason, f.Examined)
	if r.InitialGuessed {
		about += fmt.Sprintf("; the first reads show the initial value %s", *r.Initial)
	}
	r.Checks = []Check{{Name: "linearizable", Verdict: r.Verdict, Reason: about, CheckedBy: f.CheckedBy}}
	r.doubtGuess(ops, "nil")
	if isDoubtful && r.Initial == nil {
		r.doubtEmptyStart(ctx, certain, seen, limits)
	}
	return r
}

// doubtfulNil reports whether a read of another tool returned nil. Some clients return nil if the register is empty, and some if they do not
// know the value. The models of Knossos therefore accept every read of nil.
func doubtfulNil(op linearizability.Operation) bool {
	return op.Kind == linearizability.Get && op.Outcome == linearizability.OK && op.Got == nil && op.Origin != nil && !op.Origin.Absent
}

// counted lists the patterns with the number of their keys, such as "lost-write on 1 key, stale-read on 3 keys".
func counted(violations map[linearizability.Pattern]int) string {
	var parts []string
	for pattern, count := range sorted.All(violations) {
		keys := "keys"
		if count == 1 {
			keys = "key"
		}
		parts = append(parts, fmt.Sprintf("%s on %d %s", pattern, count, keys))
	}
	return strings.Join(parts, ", ")
}
