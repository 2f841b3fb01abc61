package summary

import (
	"slices"
	"strings"

	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/page/report"
)

// This file shows a hunt to CI.

// asRun returns the hunt in the form of a run, with a check for each finding and for each gap.
func (s *Summary) asRun() (r report.Run) {
	r.Scenario = "hunt"
	r.Verdict = s.Verdict
	r.Reason = s.Reason
	r.System = s.System
	r.Backend = s.Backend
	r.Seed = s.Seed
	r.Took = s.Took

	if len(s.Findings) == 1 { // otherwise each test has only its own command
		r.Again = s.Findings[0].Repeat
	}
	for _, f := range s.Findings {
		r.Checks = append(r.Checks, f.test(f.Heading()))
	}
	if s.Table != nil || s.Scenarios.Extent() != "" { // CI compares the tests of two hunts by their names, so these have neither a time nor a number
		r.Checks = testsOf(s.list(), s.Findings)
	}

	for _, regression := range s.Regressions {
		r.Checks = append(r.Checks, regression.test())
	}

	if s.Verdict != verdict.Fail || len(s.LeftOut) > 0 {
		looked := strings.Join(append([]string{s.Reason}, s.Caveats()...), "\n")
		r.Checks = append(r.Checks, verdict.Check{Name: "hunt", Verdict: s.Verdict, Looked: looked, Reason: s.Reason})
	}
	for _, gap := range s.Gaps {
		r.Checks = append(r.Checks, verdict.Check{Name: gap.What, Verdict: verdict.Nothing, Reason: gap.Why})
	}
	return r
}

// test returns the finding as a check with this name.
func (f *Finding) test(name string) verdict.Check {
	c := verdict.Check{Name: name, Verdict: verdict.Fail, Reason: f.Reason}
	c.Looked = "checks: " + humanize.List(f.Checks) + "\nrepeat: " + f.Repeat + "\n" + f.Schedule
	if told := slices.Concat(f.Diagnosis.StoryLines(), f.Facts); len(told) > 0 {
		c.Looked = strings.Join(told, "\n") + "\n" + c.Looked
	}
	if f.hint() != "" {
		c.Looked = "hint: " + f.hint() + "\n" + c.Looked
	}

	if f.IsDismissed() {
		c.Verdict = verdict.Nothing
	} else if !f.Confirmed() {
		c.Verdict = verdict.Unknown
	}
	return c
}

// Annotations returns the findings as commands of GitHub workflows.
func (s *Summary) Annotations() []string { return s.asRun().Annotations() }
