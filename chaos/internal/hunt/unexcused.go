package hunt

import (
	"cmp"
	"io/fs"
	"os"
	"slices"

	"raftlab/chaos/internal/generate/swarm"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/hunt/summary"
	"raftlab/chaos/internal/judge/checklist"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/record/declare"
)

// This file decides whether the system has kept a run from a verdict. It has, unless the lab knows a cause of its own.

// unexcused names what the system has left open in a run without a verdict, and says why. The name is empty if the lab, the machine, a
// finding, a known finding or a missing declaration accounts for the run.
func (s *State) unexcused(o *Outcome) (check, reason string) {
	isAccounted := len(o.Symptoms)+len(o.Accepted)+len(o.Undeclared) > 0
	if isAccounted || o.Interrupted || o.Overloaded || s.hasTooManyClients(o) || o.lacksLargeValues() {
		return "", ""
	}

	hasBrokenOff := o.Err != nil || o.brokeOff()
	promisesAvailability := !slices.Contains(s.Summary.NotPromised, swarm.Availability)
	open := slices.IndexFunc(o.Checks, func(c verdict.Check) bool {
		return isLeftOpenBySystem(c) && (promisesAvailability || !c.Is(verdict.Waiting))
	})

	switch {
	case hasBrokenOff && o.hasNodeLogs():
		return "the run broke off", cmp.Or(o.Reason, humanize.Error(o.Err))
	case hasBrokenOff, o.Verdict == verdict.Environment:
	case o.Application != nil: // the ledger has the checks without a result
	case open >= 0:
		return o.Checks[open].Name, o.Checks[open].Name + ": " + o.Checks[open].Reason
	}
	return "", ""
}

// brokeOff reports whether the run could not start or continue.
func (o *Outcome) brokeOff() bool { return o.whyBrokenOff() != "" }

func (o *Outcome) whyBrokenOff() string {
	if i := slices.IndexFunc(o.Checks, func(c verdict.Check) bool { return c.Name == checklist.Run }); i >= 0 {
		return o.Checks[i].Reason
	}
	return ""
}

// isLeftOpenBySystem is false if a fault of the lab excuses the check, or if a checker of the history has met its own limits.
func isLeftOpenBySystem(c verdict.Check) bool {
	isOfChecker := checklist.Named(c.Name).FailsIf == "" // a workload names its checkers itself
	return undecided(c) && !c.Excused && !isOfChecker
}

// hasTooManyClients reports whether the client programs did not answer in time when the lab had chosen to start many. With few, they may
// have waited for a node that hangs.
func (s *State) hasTooManyClients(o *Outcome) bool {
	isLabsChoice := s.Space != nil && s.Space.Load.Clients == 0
	return o.Obstacle == record.ClientProgram && o.Run.Load.Clients > swarm.FewClients && isLabsChoice
}

// lacksLargeValues reports whether a run with values that the lab has padded did not get past its warm-up. No store must take any size,
// but each node must still report its status.
func (o *Outcome) lacksLargeValues() bool {
	for _, last := range o.Observed.Last {
		if last.Status == nil {
			return false
		}
	}

	hasHistory := o.Digest != "" // otherwise the nodes have not become ready, and have got no value
	return o.Run.Load.ValueSize > 0 && hasHistory && len(o.Faults) == 0
}

// hasNodeLogs reports whether the backend came as far as to start a node or a service.
func (o *Outcome) hasNodeLogs() bool {
	logs, _ := fs.Glob(os.DirFS(o.parent), "*/nodes/*/log") // the pattern is valid
	return len(logs) > 0
}

// AddExamining counts a run that has repeated or shrunk another one, or the control of an application. The caller holds the lock.
func (s *State) AddExamining(o *Outcome) {
	s.Summary.Examining++
	s.addUndeclared(o)
	check, _ := s.unexcused(o)
	if o.TroubleOfNode() != "" || check != "" && !o.Judged() && o.Replayed == "" {
		s.AddUndecided(string(verdict.Unknown), o)
	}
}

// addUndeclared takes in the fields of x-raftlab that a run lacks, whatever its verdict. The caller holds the lock.
func (s *State) addUndeclared(o *Outcome) {
	for _, missing := range o.Undeclared {
		isOnlyOutage := missing.Field == declare.NoFailover
		if isOnlyOutage && (o.Overloaded || slices.Contains(s.Summary.NotPromised, swarm.Availability)) {
			continue
		}

		if !o.IsWrong() { // a known finding has accepted the failure
			missing.Failing = nil
		}
		if missing.Why != "" {
			isNamed := func(m declare.Missing) bool { return m.Field == missing.Field && m.Why != "" }
			o.Kept = o.Kept || !slices.ContainsFunc(s.Summary.Undeclared, isNamed)
			missing.Why += "; see " + o.Dir
		}
		s.Summary.Undeclared = declare.Join(s.Summary.Undeclared, missing)
	}
}

// addDeadFunctions doubts a run in which a function has not succeeded once, not even in the warm-up without faults.
// Other runs in which it works do not make up for that. The caller holds the lock.
func (s *State) addDeadFunctions(o *Outcome) {
	isAccounted := len(o.Symptoms)+len(o.Accepted) > 0
	if !o.Judged() || isAccounted || o.Interrupted || o.Overloaded || o.Run.Load.ValueSize > 0 {
		return
	}

	for _, name := range o.Calls.DeadFunctions() {
		reason := name + " never succeeded; last error: " + o.Calls[name].Error
		u := summary.Undecided{Outcome: summary.Partly, Runs: 1, Check: name, Reason: reason, Dir: o.Dir, Unexcused: true}
		o.Kept = !s.Summary.JoinUndecided(u) || o.Kept
	}
}
