package report

import (
	"testing"
	"time"

	"raftlab/chaos/internal/judge/checklist"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/harness"
	"raftlab/internal/harness/monitoring"
)

func TestAWrongLogOrderBesideTwoLeadersHasTheirTitleAndStory(t *testing.T) {
	leads := &harness.Status{Role: "leader", Term: 4}
	var r Run
	r.Samples = map[string][]monitoring.Sample{
		"n1": {{At: time.Second, Node: "n1", Status: leads}},
		"n2": {{At: 2 * time.Second, Node: "n2", Status: leads}},
	}
	r.Moments = []verdict.Moment{
		{Check: string(monitoring.OneLeaderPerTerm), At: 2 * time.Second},
		{Check: checklist.LogOrder, At: 3 * time.Second},
	}

	r.Verdict = verdict.Fail
	r.Checks = []verdict.Check{{Name: checklist.LogOrder, Verdict: verdict.Fail}, {Name: r.Moments[0].Check, Verdict: verdict.Fail}}

	s := r.Story()
	if s.Headline != "Two leaders were elected in term 4." || s.Diagnosis.At != 2*time.Second {
		t.Errorf("got %q with %q", s.Headline, s.Diagnosis.StoryLines())
	}
}
