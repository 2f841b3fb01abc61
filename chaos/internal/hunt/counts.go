package hunt

import (
	"cmp"
	"fmt"
	"slices"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/generate/swarm"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/hunt/failure"
	"raftlab/chaos/internal/hunt/summary"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/record"
	"raftlab/internal/sets"
)

// This file counts runs in the summary. The caller of each method of State holds the lock.

// word returns the outcome of a run.
func (o *Outcome) word() string {
	open := func(c verdict.Check) bool {
		return undecided(c) && !c.Is(verdict.Waiting) && !slices.Contains(o.Accepted.Checks(), c.Name)
	}
	unexcused := len(o.Symptoms) > 0 && o.Excuse == ""

	switch {
	case o.IsWrong() || unexcused:
		return string(verdict.Fail)
	case len(o.Symptoms) > 0 || o.Expense != "" || o.wasLooping():
		return string(verdict.Unknown)
	case o.Interrupted:
		return summary.Stopped
	case o.Err != nil:
		return string(verdict.Environment)
	case o.Verdict == verdict.Fail && slices.ContainsFunc(o.Checks, open):
		return string(verdict.Unknown)
	case o.Asks && (o.Verdict == verdict.Pass || o.Verdict == verdict.Fail):
		return summary.Asks
	case o.Verdict == verdict.Fail && len(o.Accepted) > 0:
		return summary.Accepted
	case o.Verdict == verdict.Fail:
		return summary.Slow
	case swarm.Partly(o.Result):
		return summary.Partly
	}
	return string(o.Verdict)
}

// Judged reports whether the run has a verdict about the system.
func (o *Outcome) Judged() bool {
	return !slices.Contains([]string{string(verdict.Unknown), string(verdict.Environment), summary.Stopped}, o.word())
}

// AddRun counts a run of the search, and returns its outcome.
func (s *State) AddRun(o *Outcome) (word string) {
	word = o.word()
	s.Summary.Runs[word]++
	s.addPace(o)
	s.addUndeclared(o)
	s.addDeadFunctions(o)
	s.Summary.Limits = sets.Union(s.Summary.Limits, o.Limits)
	s.Summary.InferredLeader = s.Summary.InferredLeader || o.Observed.Inferred
	s.Summary.AddExcuses(o.Label, o.Excuses)
	for _, text := range o.Warnings {
		isFirst := s.Summary.Warn(summary.Warning{Run: o.Label, Text: text, Kind: o.WarningKinds[text], Dir: o.Dir})
		o.Kept = o.Kept || isFirst
	}

	excused := func(c verdict.Check) bool { return c.Excused }
	uncompared := func(c verdict.Check) bool { return c.Name == verdict.CopiesCheck && c.Verdict == verdict.Nothing }

	switch {
	case word == summary.Stopped && !slices.ContainsFunc(o.Checks, excused) && o.Signalled == "":
	case o.Judged():
		s.countKinds(o, summary.Injections{Judged: 1})
		s.Summary.Operations += o.Counts.Operations
		if slices.ContainsFunc(o.Checks, uncompared) {
			s.Summary.UncomparedRuns++
		}
		if o.Obstacle == record.WrongDescription { // its finding doesn't say what to correct
			s.AddUndecided(string(verdict.Environment), o)
		}
	case len(o.Symptoms) > 0: // a finding has the run
		s.AddUndecided(word, o)
	default:
		s.AddUndecided(word, o)
		s.countKinds(o, summary.Injections{Unjudged: 1})
		if slices.ContainsFunc(o.Checks, excused) {
			s.Summary.Excused++
		}
	}
	return word
}

// countKinds adds `run` once to each type of fault that the run has injected.
func (s *State) countKinds(o *Outcome, run summary.Injections) {
	injections := o.Timeline().Injections
	for kind, n := range s.Summary.Faults {
		injected := func(f fault.Record) bool { return string(f.Fault.Kind) == kind }
		if slices.ContainsFunc(injections, injected) {
			s.Summary.Faults[kind] = n.Plus(run)
		}
	}
}

// AddUndecided groups a run by its cause, and keeps the first run of each group.
func (s *State) AddUndecided(word string, o *Outcome) {
	u := summary.Undecided{Outcome: word, Runs: 1, Reason: o.Reason, Dir: cmp.Or(o.Dir, o.parent), Check: word}
	wrong := failure.Excused(o.Result).Of(verdict.Safety)
	open := slices.IndexFunc(o.Checks, undecided)

	switch {
	case o.Obstacle == record.WrongDescription: // it ends the hunt
		u.Check = string(o.Obstacle)
		u.Reason = cmp.Or(o.whyBrokenOff(), o.Reason)
		u.Unexcused = true
	case o.TroubleOfNode() != "":
		u.Check = summary.NodeTrouble
		u.Reason = o.TroubleOfNode()
	case len(wrong) > 0:
		u.Check = "excused: " + wrong[0].Name()
		u.Reason = wrong[0].Reason
		u.Unexcused = wrong[0].Check.Verdict == verdict.Environment // the run broke off, and no fault of the lab explains the violation
	case o.UnprovenFlood != nil && !slices.Contains(s.Summary.NotPromised, swarm.Availability):
		u.Check = summary.Livelock
		u.Reason = "a run stalled and had no verdict, possibly because of " + o.UnprovenFlood.String()
	case o.Expense != "":
		u.Check = summary.TooExpensive
		u.Reason = o.Expense
	case o.Err != nil:
		u.Reason = humanize.OneLine(o.Err)
	case o.Excuse != "":
		u.Check = string(o.Excuse)
		u.Reason = summary.Excuses[o.Excuse]
	case o.Obstacle != "":
		u.Check = string(o.Obstacle)
	case open >= 0:
		u.Check = o.Checks[open].Name
		u.Reason = o.Checks[open].Name + ": " + o.Checks[open].Reason
	}

	isNamed := u.Unexcused || u.Check == summary.NodeTrouble || u.Check == summary.Livelock
	if check, reason := s.unexcused(o); check != "" && !isNamed {
		u.Check, u.Reason, u.Unexcused = check, reason, true
	}

	if !s.Summary.JoinUndecided(u) {
		o.Kept = true
	}
}

// wasLooping reports whether an interrupt has met a process that had stopped virtual time. A correct image may compute for seconds, so
// there only the cost of the run tells that it was a loop.
func (o *Outcome) wasLooping() bool {
	return o.loop() != "" && !o.Halt.Endless && (o.Halt.Computed > 0 || o.Expense != "")
}

// silentNode returns a node in virtual time that did not report its status in the end, although nodes had done so.
func (o *Outcome) silentNode() string {
	if o.Speed == nil || o.Halt != nil || o.Observed.Samples <= o.Observed.Failed {
		return ""
	}
	for _, node := range o.Nodes {
		last, wasAsked := o.Observed.Last[node]
		if wasAsked && last.Status == nil {
			return node
		}
	}
	return ""
}

// TroubleOfNode says how a node has hung, looped or died in a run without a verdict. It is empty if none has.
func (o *Outcome) TroubleOfNode() string {
	switch {
	case o.wasLooping(), o.Halt != nil && o.Halt.Endless && len(o.Symptoms) == 0:
		return o.loop()
	case o.Obstacle == record.LostNode:
		return cmp.Or(o.Reason, humanize.Error(o.Err))
	case o.Verdict == verdict.Environment && len(o.Exits) > 0:
		return fmt.Sprintf("%s exited with code %d: %s", o.Exits[0].Node, o.Exits[0].Code, cmp.Or(o.Exits[0].Line, o.Reason))
	case o.Verdict == verdict.Environment && len(o.Faults) == 0 && o.Obstacle == "" && o.silentNode() != "":
		return o.silentNode() + " did not respond before the first fault: " + cmp.Or(o.Reason, humanize.Error(o.Err))
	}
	return o.Signalled
}

// addPace counts a run, even one that the end of the hunt has stopped: it may be the only one with faults.
func (s *State) addPace(o *Outcome) {
	cost := o.Elapsed
	if s.isVirtual(o) {
		cost = cmp.Or(o.CPU, cost)
	}

	run := summary.Pace{Longest: o.Elapsed}
	switch {
	case s.Summary.Pace.First == 0:
		run = summary.Pace{First: o.Elapsed}
	case o.Judged() || len(o.Symptoms) > 0: // the finding decides
		run.Judged = cost
	case !o.Interrupted || s.isVirtual(o): // only virtual time lets a livelock prolong a run until the hunt ends
		run.Unjudged = cost
	}

	if o.Speed != nil {
		run.Virtual = *o.Speed
	}
	s.Summary.Pace.Join(run)
}
