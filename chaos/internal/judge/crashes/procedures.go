package crashes

import (
	"fmt"
	"slices"

	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/judge/check"
	"raftlab/chaos/internal/observe/exits"
	"raftlab/chaos/internal/record"
)

// Procedures fails if a store has contradicted its operator's guide: in the bootstrap, in a step of a fault, or by giving up a join that a
// leader had accepted. It is absent unless the run has such a step or such a join.
func Procedures(rec *record.Record) check.Report {
	var looked int
	var breaches []string
	if rec.Failed.Bootstrap {
		breaches = append(breaches, rec.Failed.Run)
	}
	for _, f := range rec.Injections() {
		if f.Fault.Kind.FollowsGuide() {
			looked++
		}
		if f.Evidence.Breach != "" {
			breaches = append(breaches, fmt.Sprintf("fault #%d (%s): %s", f.Number, f.Fault, humanize.Printable(f.Evidence.Breach)))
		}
	}

	for _, e := range rec.JudgedExits() {
		gaveUp := e.IsAllowed() && e.Cause.Kind == exits.Joining
		if gaveUp && rec.Guarantees != nil && knewLeader(rec, e.Exit) {
			breaches = append(breaches, fmt.Sprintf("%s, although a leader had already contacted it", e))
		}
	}

	c := check.Passing(looked, humanize.Count(looked, "procedure"))
	switch {
	case len(breaches) > 0:
		return c.Fails(breaches[0])
	case looked == 0:
		return check.Absent
	}
	return c
}

// knewLeader reports whether the process of an exit had reported a leader.
func knewLeader(rec *record.Record, exit exits.Exit) bool {
	for _, s := range slices.Backward(rec.Samples[exit.Node]) {
		endsEarlierProcess := func(e exits.Exit) bool { return e.Node == exit.Node && s.At <= e.At && e.At < exit.At }
		if s.At < exit.At && s.Status != nil && s.Status.Leader != "" {
			return !slices.ContainsFunc(rec.Ends.Exits, endsEarlierProcess)
		}
	}
	return false
}
