package verdict

import (
	"context"
	"math"
	"slices"

	"raftlab/chaos/internal/humanize"
	"raftlab/harness"
	"raftlab/linearizability"
	judging "raftlab/linearizability/judge"
)

// The names of checks that other code looks up.
const (
	healedCheck       = "everything healed"
	convergedCheck    = "converged"
	finalReadsCheck   = "final reads"
	logOrderCheck     = "log order"
	availabilityCheck = "availability"
)

// judge is the state of one call of Judge.
type judge struct {
	Record
	healed Verdict // of the check "everything healed"; empty if the run ended before this check
	result Result
}

// Judge returns the verdict of a run, with the result of each check. Judge changes no file, and reads none. If ctx ends, unfinished
// checks of the history are UNKNOWN. Judge sets the fields of Summary that follow from the record.
func Judge(ctx context.Context, r Record) Result {
	j := &judge{Record: r, result: Result{Summary: r.Summary, Observed: r.Observed, LeaderHidden: r.NoMonitor != ""}}
	s := &j.result
	s.Gaps = timesWithoutLeader(r.Faults, r.Observed)
	s.Leaderless, s.Elections = total(s.Gaps), len(r.Observed.Elections)
	for _, f := range r.Faults {
		s.Dropped += f.Evidence.Dropped
	}
	if r.Failed.Run != "" {
		j.settled()
		j.add("run", func() Check { return Check{Verdict: Environment, Reason: r.Failed.Run} })
		s.Verdict = Environment
	} else {
		s.Counts = linearizability.Count(r.History.Operations)
		j.checkAll(ctx)
		s.Verdict = j.worst()
	}
	s.Failure = failure(s.Checks)
	s.Reason, s.ExitCode = s.reason(), ExitCode(s.Verdict)
	if s.Interrupted && s.Verdict != Fail {
		s.ExitCode = ExitInterrupted
	}
	return *s
}

// always is the time of a failure that does not depend on time.
var always = harness.Interval{From: math.MinInt64, To: math.MaxInt64}

func (j *judge) add(name string, check func() Check) {
	j.result.Checks = append(j.result.Checks, guarded(name, check))
}

// violation adds a check of the kind `wrong`. Its reason quotes keys, values and logs, which can contain any character.
func (j *judge) violation(name string, check func() Check) {
	j.add(name, func() Check {
		c := check()
		c.Reason = humanize.Printable(c.Reason)
		return j.excused(wrong, always, c)
	})
}

func (j *judge) checkAll(ctx context.Context) {
	ops := slices.Clone(j.History.Operations)
	for i := range ops { // the checkers name the nodes, not their addresses
		if ops[i].ServedBy = j.answeredBy(ops[i]); ops[i].ServedBy == ops[i].Node {
			ops[i].ServedBy = ""
		}
	}
	j.History.Operations = ops
	if j.Healed != nil { // the excuses of the other checks depend on this verdict
		j.healed = guarded(healedCheck, func() Check { return j.excused(remains, always, checkHealed(*j.Healed)) }).Verdict
	}
	for _, checker := range j.Workload.Checkers {
		j.violation(checker.Name, func() Check {
			f := checker.Check(judging.WithHeader(ctx, j.History.Header), ops)
			j.result.Evidence.Found(ops, checker.Name, f)
			j.result.Cause = j.result.Evidence.Cause()
			if f.Report != nil {
				j.result.Linearizable, j.result.Missed = *f.Report, MissedWrites(*f.Report, ops)
				if text := j.result.Missed.String(); text != "" {
					f.Reason += "; " + text
				}
			}
			return Check{Verdict: f.Verdict, Looked: f.Examined, Reason: f.Reason}
		})
	}
	j.violation(logOrderCheck, func() Check {
		j.result.LogOrder = linearizability.CheckLogOrder(ops, j.RaftLogs)
		return checkLogOrder(j.result.LogOrder, j.NoRaftLogs, j.result.Linearizable.Verdict)
	})
	for _, rule := range []harness.Rule{harness.OneLeaderPerTerm, harness.CommitMonotonic, harness.EqualStateHash} {
		j.violation(string(rule), func() Check { return checkInvariant(rule, j.Observed, j.Unreported(string(rule), j.Observed)) })
	}
	j.settled()
	j.add("records", func() Check { return checkRecords(j.History, j.Written, j.Failed.Files, j.Changed) })
	j.violation("server errors", func() Check { return checkServerErrors(ops, j.answeredBy) })
	j.violation("no panic in any log", func() Check { return checkPanics(j.NodeLogs, j.Failed.NodeLogs) })
	if j.Asserted.Messages > 0 {
		j.violation("assertions", func() Check { return checkAssertions(j.Asserted) })
	}
	j.add("every fault proven", func() Check {
		if j.calmRun() {
			return Check{Verdict: Nothing, Looked: "the schedule has no faults"}
		}
		return proven(j.Faults)
	})
	j.add("coverage", func() Check { return j.checkCoverage() })
	j.result.NoTakeover = j.noTakeover()
	j.add(availabilityCheck, func() Check { return j.checkAvailability() })
	for _, cause := range []string{j.Failed.Slow, j.Failed.Disk} {
		if cause != "" {
			j.add("environment", func() Check { return Check{Verdict: Environment, Reason: cause} })
		}
	}
}

// settled adds the checks of the load, of the healed cluster and of its end, if the run got so far.
func (j *judge) settled() {
	if j.Failed.Load != "" {
		j.add("load", func() Check {
			return Check{Verdict: Unknown, Looked: "all clients", Reason: "the load ended early: " + j.Failed.Load}
		})
	}
	if j.Healed != nil {
		j.add(healedCheck, func() Check { return j.excused(remains, always, checkHealed(*j.Healed)) })
	}
	if c := j.Converged; c != nil {
		j.add(convergedCheck, func() Check { return j.excused(converges, c.Interval, j.unlessUnreadable(checkConverged(*c))) })
	}
	if f := j.Final; f != nil {
		j.add(finalReadsCheck, func() Check { return j.excused(finals, f.Interval, checkFinalReads(*f)) })
	}
	if j.Closed != nil {
		j.add("nothing left behind", func() Check { return j.excused(remains, always, checkClosed(*j.Closed)) })
	}
}

// worst returns the verdict of the run. After a failure of the lab, checks without a result say nothing about the system.
func (j *judge) worst() Verdict {
	var verdicts []Verdict
	for _, c := range j.result.Checks {
		verdicts = append(verdicts, c.Verdict)
	}
	v := Worst(verdicts...)
	if j.Failed.Slow+j.Failed.Disk != "" && v != Fail {
		v = Environment
	}
	if j.Interrupted {
		v = Worst(v, Unknown)
	}
	return v
}

// answeredBy returns the name of the node that answered an operation. The client may have asked another node, which forwarded the
// operation, or the client may have chosen another node itself.
func (r Record) answeredBy(op linearizability.Operation) string {
	for name, address := range r.Addresses {
		if op.ServedBy != "" && (op.ServedBy == address || op.ServedBy == name) {
			return name
		}
	}
	return op.Node // ServedBy is empty, or an id that the lab does not know
}
