package summary

import (
	"fmt"

	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/hunt/findings"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/record/inferred"
)

// This file says what the verdict of a hunt does not cover.

// Caveats returns a sentence for each limit of the search in a cluster. Those of its backend are in Limits.
func (s *Summary) Caveats() (lines []string) {
	if s.Table != nil {
		return nil
	}
	if s.Verdict == verdict.Pass {
		lines = s.unshown()
	}
	lines = append(lines, s.excused()...)
	if s.UnlistedWarnings > 0 {
		lines = append(lines, humanize.Count(s.UnlistedWarnings, "more warning")+" did not fit into the results")
	}

	for _, u := range s.Undecided {
		if u.Check == TooExpensive && s.Verdict != verdict.Unknown {
			lines = append(lines, "a run was "+u.Reason)
		}
	}

	few := s.Pace.OutOfTime && s.judgedRuns() < fewRuns
	if pace := s.Pace.String(); few && s.Verdict != verdict.Fail && pace != "" {
		lines = append(lines, "few runs reached a verdict: "+pace)
	}
	return lines
}

// unshown says what a PASS does not cover.
func (s *Summary) unshown() (lines []string) {
	types := len(s.kinds(func(n Injections) bool { return n.Proven > 0 }))
	share := fmt.Sprintf("%d of %d possible fault types were verified", types, len(s.Faults))
	switch {
	case 2*types < len(s.Faults) && !s.Scenarios.mostlyReached():
		lines = append(lines, "this PASS is weak: only "+share)
	case types < len(s.Faults):
		lines = append(lines, share)
	}

	if untried := s.Untried(); len(untried) > 0 {
		lines = append(lines, "not verified in any run: "+humanize.Faults(untried))
	}
	if s.InferredLeader {
		lines = append(lines, inferred.Caveat)
	}
	if s.Uncompared {
		lines = append(lines, "replicas were not compared")
	} else if s.UncomparedRuns > 0 {
		lines = append(lines, "replicas were not compared in "+humanize.Count(s.UncomparedRuns, "run"))
	}
	if unjudged := s.Ended() - s.judgedRuns(); unjudged > 0 {
		lines = append(lines, humanize.Count(unjudged, "more run")+" had no verdict")
	}
	return lines
}

// excused returns a sentence for each kind of failed run that is in no confirmed finding.
func (s *Summary) excused() (parts []string) {
	dismissed, open := 0, 0
	for _, f := range s.Findings {
		if f.Status() >= findings.Repeated {
			continue
		}
		for _, v := range f.AllVariants() {
			if v.IsDismissed() {
				dismissed += v.Runs
			} else {
				open += v.Runs
			}
		}
	}

	for _, group := range []struct {
		runs int
		rest string
	}{
		{open, "had an unconfirmed stall"},
		{dismissed, "stalled (expected: the machine was overloaded, and the stall did not reproduce in isolation)"},
		{s.Runs[Slow], "stalled (expected: availability is not guaranteed)"},
		{s.Excused, "failed a check (expected: the system may not be to blame)"},
	} {
		if group.runs > 0 {
			parts = append(parts, humanize.Count(group.runs, "run")+" "+group.rest)
		}
	}

	if len(s.LeftOut) > 0 {
		parts = append(parts, "more violations of "+humanize.List(s.LeftOut)+" did not fit into the pods' results")
	}
	return parts
}
