package report

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/record"
	"raftlab/harness/workload"
	"raftlab/linearizability"
	"raftlab/linearizability/judge"
)

func TestTheReportOfARunDrawsTheTransactionsThatFailedItsCheck(t *testing.T) {
	old, got := `[["r","x",[]]]`, `[["append","x",1]]`
	r := Run{Result: verdict.Result{Summary: record.Summary{Verdict: verdict.Fail}}, History: linearizability.History{Operations: []linearizability.Operation{
		{ID: 1, Key: "t1", Kind: workload.Txn, Value: got, Call: 1, Return: 2, Result: linearizability.Result{Outcome: linearizability.OK, Got: &got}},
		{ID: 2, Process: 1, Key: "t1", Kind: workload.Txn, Value: `[["r","x",null]]`, Call: 3, Return: 4, Result: linearizability.Result{Outcome: linearizability.OK, Got: &old}}}}}
	judged, err := judge.History(t.Context(), r.History, judge.Options{})
	if err != nil {
		t.Fatal(err)
	}
	for name, drawings := range map[string]int{"strictly serializable": 1, "availability": 0} {
		r.Cause = nil
		if drawings > 0 {
			r.Cause = judged.Cause()
		}
		r.Checks = []verdict.Check{{Name: name, Verdict: verdict.Fail, Reason: judged.Reason}}
		var page bytes.Buffer
		if err := r.HTML(&page); err != nil {
			t.Fatal(err)
		}
		if headline := "<h1>A transaction read an old value.</h1>"; strings.Contains(page.String(), headline) != (drawings == 1) {
			t.Errorf("a run that failed the check %q must have the headline %s only if it is a stale read", name, headline)
		}
		if n := strings.Count(page.String(), `src="data:image/svg&#43;xml;base64,`); n != drawings {
			t.Errorf("a run that failed the check %q has %d drawings of transactions, not %d", name, n, drawings)
		}
	}
}

func TestAnyHistoryIsDrawnAndItsTextStaysText(t *testing.T) {
	const evil = `</text><script>alert(1)</script>`
	for name, c := range map[string]struct{ history, headline, want string }{
		"a violation": {`{:process 0 :type :invoke :f :write :value "V" :time 1000000} {:process 0 :type :ok :f :write :value "V" :time 2000000} {:process 0 :type :invoke :f :read :time 3000000} {:process 0 :type :ok :f :read :time 4000000}`, "The test is inconclusive, so the verdict is unknown.", "closest to the violation"},
		"a stale read": {`{:process 0 :type :invoke :f :write :value 1} {:process 0 :type :ok :f :write :value 1} {:process 0 :type :invoke :f :write :value 2} {:process 0 :type :ok :f :write :value 2}
			{:process 1 :type :invoke :f :read} {:process 1 :type :ok :f :read :value 1} {:process 0 :type :invoke :f :read} {:process 0 :type :ok :f :read :value 2}`, "A stale read returned an old value.", "closest to the violation"},
		"no violation": {`{:process 0 :type :invoke :f :write :value "V"} {:process 0 :type :ok :f :write :value "V"} {:process 0 :type :invoke :f :read} {:process 0 :type :ok :f :read :value "V"}`, "The history satisfies the model registers.", "The first 2 operations"},
		"a counter":    {`{:process 0 :type :invoke :f :add :value 2} {:process 0 :type :ok :f :add :value 2} {:process 0 :type :invoke :f :read} {:process 0 :type :ok :f :read :value 1}`, "The history violates the model counter.", "the acknowledged additions give at least 2"},
	} {
		path := filepath.Join(t.TempDir(), "history.edn")
		if err := os.WriteFile(path, []byte(strings.ReplaceAll(c.history, "V", evil)), 0o600); err != nil {
			t.Fatal(err)
		}
		h, err := linearizability.ReadAny(path)
		if err != nil {
			t.Fatal(err)
		}
		result, err := judge.History(t.Context(), h, judge.Options{})
		if err != nil {
			t.Fatal(err)
		}
		var page bytes.Buffer
		if err := Draw(&page, evil, h, result); err != nil {
			t.Fatal(err)
		}
		if text := page.String(); !strings.Contains(text, c.want) || !strings.Contains(text, "<h1>"+c.headline+"</h1>") || !strings.Contains(text, "<svg") || strings.Contains(text, "<script>alert") {
			t.Errorf("%s: the page needs the headline %q, %q and a drawing, and no script of the history:\n%.3000s", name, c.headline, c.want, text)
		}
	}
}

func TestALostOrDoubledAppendIsNamedInTheHeadline(t *testing.T) {
	var r Run
	r.History.Operations = []linearizability.Operation{{ID: 1, Kind: "append", Value: "x"}, {ID: 2, Kind: linearizability.Get}}

	for pattern, want := range map[linearizability.Pattern]string{
		linearizability.LostWrite: "An append was lost or stayed invisible.",
		"duplicate-element":       "An append took effect twice.",
	} {
		failed := linearizability.KeyReport{Explanation: &linearizability.Explanation{Pattern: pattern, Operations: []int64{2, 1}}}
		if got := r.outcome(judge.Result{Verdict: linearizability.Fail, Keys: []linearizability.KeyReport{failed}}); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
