package verdict

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/judge/checklist"
	"raftlab/chaos/internal/observe/exits"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/record/calls"
	"raftlab/chaos/internal/record/liveness"
	"raftlab/chaos/internal/record/logs"
	"raftlab/chaos/internal/record/records"
	"raftlab/harness/workload"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/monitoring"
	"raftlab/linearizability"
	judging "raftlab/linearizability/judge"
	"raftlab/linearizability/loss"
)

// AssertionsCheck is the name of the check whose failure Result.Violated describes.
const AssertionsCheck = checklist.Assertions

// HealedCheck is the name of the check whose failure Result.Exits describes.
const HealedCheck = checklist.Healed

// PanicsCheck is the name of the check whose failure Result.Bugs describes.
const PanicsCheck = checklist.Panics

// ServerErrorsCheck is the name of the check whose failure Result.ServerErrors describes.
const ServerErrorsCheck = checklist.ServerErrors

// judge is the state of one call of Judge.
type judge struct {
	record.Record
	healed  Verdict // of the check "everything healed"; empty if the run ended before this check
	ends    []exits.Judged
	logs    []nodeLog
	outages liveness.Outages
	result  Result

	// These are filled when they are first needed.
	built    *record.Timeline
	measured *progress
	causes   map[*rule][]control.Interval
	warned   []warning
}

// Judge returns the verdict of a run, with the result of each check. Judge changes no file, and reads none. If ctx ends, unfinished
// checks of the history are UNKNOWN. Judge sets the fields of Summary that follow from the record.
func Judge(ctx context.Context, r record.Record) Result {
	r.Excuses = nil
	r.Warnings = nil
	r.Undeclared = nil
	r.WarningKinds = nil
	hidden := r.NoMonitor != "" && !r.Observed.Inferred
	j := &judge{Record: withoutInferred(r), result: Result{Summary: r.Summary, Observed: r.Observed, LeaderHidden: hidden}}
	j.ends = r.JudgedExits()
	j.Interrupted = r.Interrupted || r.Failed.Blocked // for the checks, both are an early end
	s := &j.result
	s.BesideCluster = r.Beside
	j.excuseFindings()
	if r.Application == nil {
		j.excuseReports()
	} else {
		quiet := judge{Record: r, ends: j.ends} // an application records no excuses of its logs
		quiet.excuseReports()
		j.logs = quiet.logs
	}
	s.Exits = j.exits()
	s.Bugs = bugsOf(j.logs, s.Exits...)
	s.Gaps = timesWithoutLeader(s.Timeline(), r.Observed) // with the leaders that are only inferred
	s.Leaderless = total(s.Gaps)
	s.Elections = len(r.Observed.Elections)
	j.measureOutages()
	for _, f := range j.timeline().Listed {
		if f.Mechanism != fault.HoldsMessages {
			s.Dropped += f.Evidence.Dropped
		}
	}

	if r.Failed.Run != "" && !r.Failed.Blocked {
		j.settled()
		j.add(checklist.Run, func() Check { return Check{Verdict: Environment, Reason: r.Failed.Run} })
		s.Verdict = j.checkBroken(ctx)
	} else {
		s.Counts = linearizability.Count(r.History.Operations)
		if r.Application != nil {
			j.checkApplication()
		} else {
			s.Calls = calls.Of(r.Functions, r.History.Operations, r.Commands.Commands)
			j.checkAll(ctx)
			j.recordExits()
		}
		j.checkProcesses()
		j.askQuestions()
		j.excuseChecks()
		j.dropAfterHalt()
		j.checkEarlyEnd()
		markUncovered(s.Checks)
		s.Verdict = j.worst()
		if r.Failed.Blocked {
			j.add(checklist.Run, func() Check { return Check{Verdict: Environment, Reason: r.Failed.Run} })
		}
		if j.hasHungStatus() {
			s.Obstacle = record.LostNode
		}
	}

	if s.Verdict != Pass && r.Application == nil {
		s.Exceptions = logs.Exceptions(j.logTexts())
		j.identify()
	}

	s.Failure = failure(s.Checks)
	s.Reason = s.reason(j.dataIntact())
	s.ExitCode = ExitCode(s.Verdict)
	if s.Interrupted && s.Verdict != Fail {
		s.ExitCode = ExitInterrupted
	}
	return *s
}

// always is the time of a failure that does not depend on time.
var always = control.Interval{From: math.MinInt64, To: math.MaxInt64}

func (j *judge) add(name string, check func() Check) {
	c := guarded(name, check)
	c.Class = cmp.Or(c.Class, classOf(name))
	j.result.Checks = append(j.result.Checks, c)
}

// addExcusable adds a check whose failure a cause in this time may excuse.
func (j *judge) addExcusable(name string, during control.Interval, check func() Check) {
	j.add(name, func() Check { return j.excused(checklist.Named(name).Excuse, during, guarded(name, check)) })
}

// violation adds a check for wrong data. Its reason quotes keys, values and logs, which can contain any character.
func (j *judge) violation(name string, check func() Check) {
	j.add(name, func() Check {
		c := check()
		c.Name = name
		c.Reason = humanize.Printable(c.Reason)
		c.Class = cmp.Or(c.Class, Safety) // a checker of the user can have any name
		return j.excused(checklist.Wrong, always, c)
	})
}

func (j *judge) checkAll(ctx context.Context) {
	ops := slices.Clone(j.History.Operations)
	for i := range ops { // the checkers name the nodes, not their addresses
		ops[i].ServedBy = j.AnsweredBy(ops[i])
		if ops[i].ServedBy == ops[i].Node {
			ops[i].ServedBy = ""
		}
	}
	j.History.Operations = ops

	if j.Healed != nil { // the excuses of the other checks depend on this verdict
		j.healed = j.excused(checklist.Remains, always, guarded(HealedCheck, j.checkExits)).Verdict
	}

	for _, checker := range j.Workload.Checkers {
		j.violation(checker.Name, func() Check { return j.checkHistory(ctx, checker) })
	}
	j.violation(checklist.LogOrder, func() Check {
		j.result.LogOrder = records.LogOrder(j.Model, ops, j.RaftLogs)
		return checkLogOrder(j.result.LogOrder, j.NoRaftLogs, j.result.Linearizable.Verdict)
	})

	for _, rule := range []monitoring.Rule{monitoring.OneLeaderPerTerm, monitoring.CommitMonotonic, monitoring.EqualStateHash} {
		j.violation(string(rule), func() Check { return checkInvariant(rule, j.Observed, j.Unreported(string(rule), j.Observed)) })
	}
	j.violation(string(monitoring.TermMonotonic), j.checkTerms)
	j.addOptionalRules()

	j.settled()
	j.add(checklist.Records, func() Check { return checkRecords(j.History, j.Written, j.Failed.Files, j.Changed) })
	j.result.ServerErrors = serverErrorsOf(ops, j.AnsweredBy)
	j.violation(ServerErrorsCheck, func() Check { return checkServerErrors(ops, j.AnsweredBy) })
	j.violation(PanicsCheck, j.checkLogs)

	j.checkAssertionsAndFaults()
	inferring := j.withInferred()
	j.add(checklist.Coverage, inferring.checkCoverage)
	j.result.Undeclared = inferring.result.Undeclared
	j.add(checklist.Availability, func() Check { return j.checkAvailability() })
	j.addGuarantees()
	j.addFunctions()
	j.addCommands()
	j.checkEnvironment()
	j.completeMoments()
}

// checkHistory runs one checker of the workload, and adds its evidence to the result.
func (j *judge) checkHistory(ctx context.Context, checker workload.Checker) Check {
	ops := j.History.Operations
	f := checker.Check(judging.WithHeader(ctx, j.History.Header), ops)
	j.noteFinding(ctx, checker.Name, f)
	checked := f.Report
	f = j.withExample(checker.Name, f)
	j.result.Evidence.Found(ops, checker.Name, f)
	j.result.Cause = j.result.Evidence.Cause()

	if f.Report != nil {
		j.result.Linearizable = *f.Report
		j.result.Missed = loss.MissedWrites(*checked, ops)
		if text := j.result.Missed.String(); text != "" {
			f.Reason += "; " + text
		}
	}

	mayPromiseLess := f.Verdict == Fail && j.calmRun() && j.Model == ""
	if mayPromiseLess && j.result.Weaker == "" {
		j.result.Weaker = j.weakerModel(ctx)
		f.Reason += weakerAdvice(j.result.Weaker)
	}

	c := passing(len(ops), f.Examined).with(f.Verdict, f.Reason)
	c.CheckedBy = f.CheckedBy
	c.ByPorcupine = f.ByPorcupine
	c.ByOwnSearch = f.ByOwnSearch
	if f.Scarce {
		c.Class = Testing
	}
	return c
}

// checkBroken names the violations of a run that the lab could not finish, and returns its verdict. A panic of nodes that did not form a
// cluster, or that don't fit their description, fails the run. All else is excused, because what has broken the run, such as a client program or a refused system call, may
// have caused it too.
func (j *judge) checkBroken(ctx context.Context) Verdict {
	logs := guarded(PanicsCheck, j.checkLogs)
	if (j.Failed.OfNodes || j.Question != nil) && logs.Verdict == Fail {
		j.violation(PanicsCheck, func() Check { return logs })
		return Fail
	}
	if j.Question != nil && len(j.Faults) == 0 { // the description that has interpreted the history is wrong
		return Environment
	}

	checks := []Check{guarded(PanicsCheck, func() Check { return checkPanics(j.logs, "") })}
	for _, checker := range j.Workload.Checkers {
		checks = append(checks, guarded(checker.Name, func() Check {
			f := checker.Check(judging.WithHeader(ctx, j.History.Header), j.History.Operations)
			return Check{Verdict: f.Verdict, Looked: f.Examined, Reason: f.Reason}
		}))
	}

	for _, c := range checks {
		if c.Verdict == Fail {
			c.Class = Safety
			j.result.Checks = append(j.result.Checks, j.excused(failedCheck, always, c))
		}
	}
	return Environment
}

// isBroken reports whether what has ended the run may have caused a failure.
func (j *judge) isBroken(s sighting) bool {
	if j.Failed.Blocked {
		return j.isPlainExit(s.check)
	}
	return j.Failed.Run != ""
}

// isPlainExit reports whether a check has failed for an exit without a report of a bug. That is the only failure that a blocked attempt can
// cause, because it ends the run within a second.
func (j *judge) isPlainExit(check string) bool {
	if j.Application == nil {
		return check == HealedCheck && len(j.result.Bugs) == 0
	}

	isDown := func(t application.Trouble) bool { return t.Check() == check && t.Symptom == application.Down }
	return slices.ContainsFunc(j.Application.Troubles(), isDown)
}

func sayBroken(_ *judge, _ sighting, c Check) Check {
	c.Excused = true
	c.Reason = fmt.Sprintf("the check %q had already failed: %s", c.Name, humanize.Printable(c.Reason))
	return c
}

// isOfHistory reports whether a checker of the workload has made a check.
func (j *judge) isOfHistory(c Check) bool {
	return slices.ContainsFunc(j.Workload.Checkers, func(checker workload.Checker) bool { return checker.Name == c.Name })
}

func (j *judge) checkAssertionsAndFaults() {
	if j.LimitReached > 0 {
		j.add(checklist.WholeSchedule, func() Check {
			return Check{Verdict: Unknown, Reason: "the schedule had not finished within its limit of " + j.LimitReached.String()}
		})
	}
	if j.Asserted.Messages > 0 {
		j.result.Violated = j.Asserted.Violations
		j.violation(AssertionsCheck, func() Check { return checkAssertions(j.Asserted) })
	}
	j.add(checklist.Proven, func() Check {
		if j.calmRun() {
			return Check{Verdict: Nothing, Looked: "the schedule has no faults"}
		}
		return j.unlessUnread(proven(j.Faults))
	})
}

func (j *judge) checkEnvironment() {
	for _, cause := range []string{j.Failed.Slow, j.Failed.Disk, j.Failed.Full} {
		if cause != "" {
			j.add(checklist.Environment, func() Check { return Check{Verdict: Environment, Reason: cause} })
		}
	}
}

// unlessUnread changes a PASS of the check "every fault proven" to UNKNOWN if the final reads have failed. Only they show what the
// faults have done to the data.
func (j *judge) unlessUnread(c Check) Check {
	if c.Verdict == Pass && j.Final != nil && checkFinalReads(*j.Final).Verdict != Pass {
		c = c.with(Unknown, "the final reads did not succeed, so it is unknown whether the data survived the faults")
		ofTheLab := func(other Check) bool { return other.Name == checklist.FinalReads && other.Verdict == Environment }
		if slices.ContainsFunc(j.result.Checks, ofTheLab) { // UNKNOWN would hide that the lab is to blame
			c.Verdict = Environment
		}
	}
	return c
}

// dataIntact reports whether the final reads have read data, and each checker of the history has passed.
func (j *judge) dataIntact() bool {
	if j.Final == nil || j.Final.OK == 0 || checkFinalReads(*j.Final).Verdict != Pass || j.Failed.Run != "" {
		return false
	}
	return !slices.ContainsFunc(j.result.Checks, func(c Check) bool { return j.isOfHistory(c) && c.Verdict != Pass })
}

// settled adds the checks of the load, of the healed cluster and of its end, if the run got so far.
func (j *judge) settled() {
	if j.Failed.Load != "" {
		j.add(checklist.Load, func() Check {
			return Check{Verdict: Unknown, Looked: "all clients", Reason: "the workload stopped early: " + j.Failed.Load}
		})
	}

	if j.Healed != nil || len(j.crashes()) > 0 {
		j.addExcusable(HealedCheck, always, j.checkExits)
	}
	if c := j.Converged; c != nil {
		j.addExcusable(checklist.Converged, c.Interval, func() Check { return checkConverged(*c) })
	}
	if f := j.Final; f != nil {
		j.addExcusable(checklist.FinalReads, f.Interval, func() Check { return checkFinalReads(*f) })
	}
	j.addCopies()

	if j.Beside != nil {
		j.checkServices(j.Beside)
	}
	if j.Closed != nil {
		j.addExcusable(checklist.LeftBehind, always, func() Check { return checkClosed(*j.Closed) })
	}
}

// worst returns the verdict of the run. After a failure of the lab, checks without a result say nothing about the system.
func (j *judge) worst() Verdict {
	var verdicts []Verdict
	for _, c := range j.result.Checks {
		verdicts = append(verdicts, c.Verdict)
	}

	v := Worst(verdicts...)
	if j.Failed.Slow+j.Failed.Disk+j.Failed.Full != "" && v != Fail {
		v = Environment
	}
	if j.Interrupted {
		v = Worst(v, Unknown)
	}
	if j.Failed.Blocked && v != Fail {
		v = Environment
	}
	return v
}
