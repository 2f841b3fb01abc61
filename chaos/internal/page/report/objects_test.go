package report

import (
	"bytes"
	"strings"
	"testing"

	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/record"
	"raftlab/harness/workload"
	"raftlab/linearizability"
	"raftlab/linearizability/judge"
)

func TestTheReportOfARunDrawsTheStreamThatMissedAnEvent(t *testing.T) {
	ok := func(got string) linearizability.Result {
		return linearizability.Result{Outcome: linearizability.OK, Got: &got}
	}
	r := Run{Result: verdict.Result{Summary: record.Summary{Verdict: verdict.Fail}}, History: linearizability.History{Operations: []linearizability.Operation{
		{ID: 1, Key: "w0", Kind: workload.Change, Value: `{"a":"<b>"}`, Call: 1, Return: 2, Result: ok("4")},
		{ID: 2, Process: 1, Key: "w0", Kind: workload.Change, Value: `{"a":null}`, Call: 3, Return: 4, Result: ok("5")},
		{ID: 3, Process: 2, Key: "w0", Kind: workload.Watch, Value: `{"after":3}`, Call: 5, Return: 6, Result: ok(`[{"position":5,"changes":{"a":null}}]`)}}}}
	var err error
	if r.Evidence, err = judge.History(t.Context(), r.History, judge.Options{}); err != nil {
		t.Fatal(err)
	}
	r.Checks = []verdict.Check{{Name: r.Evidence.Checks[0].Name, Verdict: verdict.Fail, Reason: r.Evidence.Reason}}
	var page bytes.Buffer
	if err := r.HTML(&page); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"<h1>A watcher missed an event.</h1>", ">① watch after 3 → event 5</text>", ">② change a=&lt;b&gt; → position 4</text>"} {
		if !strings.Contains(page.String(), want) {
			t.Errorf("the page lacks %s", want)
		}
	}
}
