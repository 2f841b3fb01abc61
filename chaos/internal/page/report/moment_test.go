package report

import (
	"strings"
	"testing"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/record/records"
	"raftlab/internal/harness/monitoring"
	"raftlab/linearizability"
)

// The stale read of the run returns at 6.43 s.
func TestThePageShowsTheCommandsAndLogLinesUntilTheViolationAsText(t *testing.T) {
	r := violating(t)
	r.Faults[0].Executions = []fault.Execution{
		{Name: "compact", Node: "n1", From: 6 * second, To: 6100 * time.Millisecond, Error: "<b>busy"},
		{Name: "defragment", Node: "n1", From: 7 * second, To: 8 * second},
	}
	r.logs = []logEnd{{Owner: "n1"}}
	r.timedLogs = map[string][]records.LogLine{"n1": {{At: 6 * second, Text: "<i>before"}, {At: 7 * second, Text: "afterwards"}}}
	page := rendered(t, r)
	header, rest, _ := strings.Cut(page, "</header>")
	_, timeline, _ := strings.Cut(rest, `id="timeline"`)
	contains(t, timeline, "The compact command on n1 started at 6.000 s and failed with &#34;&lt;b&gt;busy")
	contains(t, header, "6.000 s  n1  &lt;i&gt;before")
	contains(t, header, "compact → failed · n1")
	contains(t, timeline, "defragment · n1")
	if strings.Contains(header, "afterwards") || strings.Contains(header, "defragment") {
		t.Errorf("the first screen shows what followed the violation:\n%s", header[strings.Index(header, "<header"):])
	}
}

func TestThePageNamesAnEarlierViolationOfAnotherCheck(t *testing.T) {
	r := violating(t)
	fell := linearizability.Explanation{Sentence: "n2 went from term 2 to 1"}
	r.Moments = []verdict.Moment{{Check: string(monitoring.TermMonotonic), At: second, Explanation: fell}}
	r.Checks = append(r.Checks, verdict.Check{Name: r.Moments[0].Check, Verdict: verdict.Fail})
	contains(t, rendered(t, r), "At 1.000 s: A node&#39;s term decreased. n2 went from term 2 to 1.")
}

func TestThePageAboutASecondKindOfErrorIsNotAboutTheFirst(t *testing.T) {
	r := violating(t)
	r.Checks = []verdict.Check{{Name: verdict.ServerErrorsCheck, Verdict: verdict.Fail, Reason: "the error quokka"}}
	r.Moments = []verdict.Moment{{Check: verdict.ServerErrorsCheck, At: second, Sentence: "the error quokka"}}
	r.History.Operations = []linearizability.Operation{{ID: 7, Node: "n1", Call: 2 * second, Return: 3 * second, Bug: true}}
	r.ServerErrors = map[string]string{"quokka": "the error quokka", "wombat": "a get with the error wombat"}
	r.ServerErrorIDs = map[string]int64{"wombat": 7}

	s := r.About(r.Violations()[2]).Story()
	told := s.Lead + strings.Join(s.Diagnosis.StoryLines(), "\n")
	if !strings.Contains(s.Lead, "wombat") || strings.Contains(told, "quokka") || s.Diagnosis.At != 3*second {
		t.Errorf("got, at %v: %s", s.Diagnosis.At, told)
	}
}
