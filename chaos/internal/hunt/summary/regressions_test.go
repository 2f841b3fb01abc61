package summary

import (
	"testing"

	"raftlab/chaos/internal/judge/checklist"
	"raftlab/chaos/internal/judge/verdict"
)

func TestARegressionTestOverrulesOnlyAMilderVerdict(t *testing.T) {
	for _, c := range []struct {
		search     verdict.Verdict
		regression Regression
		want       verdict.Verdict
	}{
		{verdict.Pass, Regression{Verdict: verdict.Pass}, verdict.Pass},
		{verdict.Pass, Regression{Verdict: verdict.Fail}, verdict.Fail},
		{verdict.Pass, Regression{Verdict: verdict.Fail, Known: true}, verdict.Pass},
		{verdict.Pass, Regression{Verdict: verdict.Unknown}, verdict.Unknown},
		{verdict.Pass, Regression{Verdict: verdict.Unknown, Known: true}, verdict.Pass},
		{verdict.Pass, Regression{Verdict: verdict.Environment}, verdict.Environment},
		{verdict.Unknown, Regression{Verdict: verdict.Pass}, verdict.Unknown},
		{verdict.Environment, Regression{Verdict: verdict.Fail}, verdict.Fail},
		{verdict.Fail, Regression{Verdict: verdict.Unknown}, verdict.Fail},
	} {
		s := Summary{Verdict: c.search, Regressions: []Regression{c.regression}}

		if s.weighRegressions(); s.Verdict != c.want {
			t.Errorf("a search with %s and %+v: got %s, want %s", c.search, c.regression, s.Verdict, c.want)
		}
	}
}

func TestAKnownFindingDoesNotAnswerTheQuestionOfARegressionTest(t *testing.T) {
	for check, want := range map[string]verdict.Verdict{checklist.ServiceExits: verdict.Unknown, checklist.Coverage: verdict.Pass} {
		for _, ofRun := range []verdict.Verdict{verdict.Fail, verdict.Unknown} {
			var run verdict.Result
			run.Checks = []verdict.Check{{Name: check, Verdict: verdict.Unknown}}
			s := Summary{Verdict: verdict.Pass, Regressions: []Regression{Regression{Verdict: ofRun, Known: true}.WithQuestionsOf(run)}}

			if s.weighRegressions(); s.Verdict != want {
				t.Errorf("an accepted %s with the open check %q: got %s, want %s", ofRun, check, s.Verdict, want)
			}
		}
	}
}
