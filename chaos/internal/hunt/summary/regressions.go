package summary

import (
	"fmt"
	"slices"

	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/page/document"
	"raftlab/internal/sets"
)

// RegressionsDir is the directory of a hunt that has the runs of its regression tests.
const RegressionsDir = "regressions"

// SearchSkipped is Summary.Unstarted of a hunt that --until-fail has ended with its regression tests.
const SearchSkipped = "--until-fail skipped the search"

// Regression is the result of a regression test: a schedule that a team keeps for a fixed bug.
type Regression struct {
	File    string          `json:"file"`
	Verdict verdict.Verdict `json:"verdict"`
	Reason  string          `json:"reason"`
	Known   bool            `json:"known,omitempty"` // it has not passed, but known findings accept that
	Dir     string          `json:"run,omitempty"`
	Repeat  string          `json:"repeat"`
}

// WithQuestionsOf leaves an accepted regression test undecided if its run has raised a question. Only a declaration answers that, because
// it may be about a second bug.
func (r Regression) WithQuestionsOf(run verdict.Result) Regression {
	if question := slices.IndexFunc(run.Checks, verdict.Check.IsQuestion); r.Known && question >= 0 {
		r.Known = false
		r.Verdict = verdict.Unknown
		r.Reason = run.Checks[question].Reason
	}
	return r
}

// IsFailed reports whether the bug is back.
func (r Regression) IsFailed() bool { return r.Verdict == verdict.Fail && !r.Known }

func (r Regression) isUndecided() bool {
	return r.Verdict != verdict.Pass && r.Verdict != verdict.Fail && !r.Known
}

// test returns it as a check for CI.
func (r Regression) test() verdict.Check {
	c := verdict.Check{Name: "regression test " + r.File, Verdict: r.Verdict, Reason: r.Reason, Looked: "repeat: " + r.Repeat}
	if r.Known {
		c.Verdict = verdict.Nothing
		c.Reason = "a known finding: " + r.Reason
	}
	return c
}

// weighRegressions lets the regression tests overrule a milder verdict of the search.
func (s *Summary) weighRegressions() {
	failed := sets.Map(sets.Filter(s.Regressions, Regression.IsFailed), func(r Regression) string { return r.File })
	undecided := slices.IndexFunc(s.Regressions, Regression.isUndecided)
	search := verdict.Check{Verdict: s.Verdict, Reason: s.Reason}
	s.overruled = nil

	switch {
	case len(failed) > 0 && s.Unstarted == SearchSkipped && s.Verdict != verdict.Fail:
		s.Verdict = verdict.Fail
		s.Reason = "a fixed bug is back: " + humanize.List(failed) + "; " + SearchSkipped
	case len(failed) > 0 && s.Verdict == verdict.Fail:
		s.Reason += "; a fixed bug is back: " + humanize.List(failed)
	case len(failed) > 0:
		s.Verdict = verdict.Fail
		s.Reason = "a fixed bug is back: " + humanize.List(failed)
		s.overruled = &search
	case undecided >= 0 && s.Verdict == verdict.Pass:
		r := s.Regressions[undecided]
		s.Verdict = r.Verdict
		s.Reason = fmt.Sprintf("the regression test %s has no verdict: %s", r.File, r.Reason)
		s.overruled = &search
	}
}

// regressionBlocks shows the regression tests that have not passed.
func (s *Summary) regressionBlocks() (blocks []document.Block) {
	for _, r := range s.Regressions {
		heading := document.Heading{Level: document.OfFinding, Text: "A fixed bug is back: " + r.File, Grave: true}
		switch {
		case r.isUndecided():
			heading.Text = "A regression test has no verdict: " + r.File
			heading.Grave = false
		case !r.IsFailed():
			continue
		}
		blocks = append(blocks, heading, document.Say("", r.Reason), reportLine(s.runLink(r.Dir), ""), document.Command{Label: "repeat", Text: r.Repeat})
	}
	return blocks
}

// regressionCounts is empty for a hunt without regression tests.
func (s *Summary) regressionCounts() string {
	if len(s.Regressions) == 0 {
		return ""
	}

	passed := sets.Filter(s.Regressions, func(r Regression) bool { return r.Verdict == verdict.Pass })
	text := fmt.Sprintf("%d of %s passed", len(passed), humanize.Count(len(s.Regressions), "regression test"))
	if known := sets.Filter(s.Regressions, func(r Regression) bool { return r.Known }); len(known) > 0 {
		text += fmt.Sprintf("; known findings accept %d", len(known))
	}
	return text
}
