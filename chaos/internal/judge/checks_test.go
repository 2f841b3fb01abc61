package judge

import (
	"bytes"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/judge/checklist"
	"raftlab/chaos/internal/judge/history"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/record"
	"raftlab/harness"
	"raftlab/internal/history/calls"
	"raftlab/linearizability"
)

// A node that recovers from a panic continues to run, and reports the panic only in a log line.
func TestARecoveredPanicIsFoundInTextAndJSONLogs(t *testing.T) {
	var asJSON, asText bytes.Buffer
	slog.New(slog.NewJSONHandler(&asJSON, nil)).Error("request", "panic", errors.New("nil map"), "stack", strings.Repeat("x", 5000))
	slog.New(slog.NewTextHandler(&asText, nil)).Error("request", "panic", errors.New("nil map"))
	for _, log := range []string{
		asJSON.String(), asText.String(),
		`{"level":"ERROR","msg":"bug in a handler","request_id":"17"}`,
		`time=2026-11-23T18:00:00Z level=ERROR msg="bug in a handler"`,
		`level=ERROR msg="dropped a message that no correct member sends: a stranger" message="raft: n1@3 leader"`,
		"2026/11/23 18:00:00 http: panic serving 127.0.0.1:4711: runtime error: index out of range",
		"panic: raft: commit 18 beyond log 17", "fatal error: all goroutines are asleep - deadlock!",
		"WARNING: DATA RACE", "goroutine 17 [running]:",
	} {
		if fault.ReportsBug.FindString("n1@3 leader: commit 17\n"+log+"\nstopped\n") == "" {
			t.Errorf("ReportsBug does not match %.200s", log)
		}
	}
	for _, log := range []string{
		`{"level":"INFO","msg":"n1@3 leader: commit 17","key":"panic"}`, `level=INFO msg="no panic here"`,
		"goroutines 17, running since 18:00", `{"level":"WARN","msg":"election timed out"}`,
	} {
		if found := fault.ReportsBug.FindString(log); found != "" {
			t.Errorf("ReportsBug matches %q", found)
		}
	}
}

func TestAReplyThatReportsAnInternalErrorIsAFailure(t *testing.T) {
	ops := []linearizability.Operation{
		{ID: 1, Node: "n1", Kind: linearizability.Get, Key: "k", Result: linearizability.Result{Outcome: linearizability.OK}},
		{ID: 2, Node: "n3", Kind: linearizability.Delete, Key: "k", Result: linearizability.Result{Outcome: linearizability.Unknown, Error: "504"}},
	}
	if c := history.ServerErrors(withHistory(ops)); c.Verdict != verdict.Pass {
		t.Errorf("without a server error, the check returned %+v, want PASS", c)
	}
	ops[1].Error, ops[1].Bug = "500 Internal Server Error", true
	if c := history.ServerErrors(withHistory(append(ops, ops[1]))); c.Verdict != verdict.Fail || c.Reason != "n3 replied to the delete of key k (operation #2) with the error 500 Internal Server Error (and 1 more)" {
		t.Errorf("for two server errors, the check returned %+v; want FAIL with the text of the first error and `(and 1 more)`", c)
	}
}

func TestABugInAWatchIsNotCalledTheErrorOfANode(t *testing.T) {
	op := linearizability.Operation{ID: 1, Node: "n1", Kind: calls.Watch, Key: "k", Bug: true, Error: "changes are out of order"}

	c := history.ServerErrors(withHistory([]linearizability.Operation{op}))
	if want := "the watch of key k (operation #1) shows a bug: changes are out of order"; c.Verdict != verdict.Fail || c.Reason != want {
		t.Errorf("got %+v, want FAIL with the reason %q", c, want)
	}
}

func TestAnIncompleteOrChangedHistoryMakesTheVerdictUnknown(t *testing.T) {
	op := func(o linearizability.Outcome) linearizability.Operation {
		return linearizability.Operation{Result: linearizability.Result{Outcome: o}}
	}
	whole := linearizability.History{Operations: []linearizability.Operation{
		op(linearizability.OK), op(linearizability.Failed), op(linearizability.Unknown), op("")}}
	written := linearizability.Counts{Operations: 4, OK: 1, Failed: 1, Unknown: 1} // the fourth operation never returned
	torn, short := whole, whole
	torn.Torn = "12 bytes"
	short.Operations = short.Operations[:3]
	for name, c := range map[string]struct {
		history         linearizability.History
		failed, changed string
		want            verdict.Verdict
		says            string
	}{
		"whole":       {whole, "", "", verdict.Pass, ""},
		"torn":        {torn, "", "", verdict.Unknown, "12 bytes"},
		"short":       {short, "", "", verdict.Unknown, "but the file contains"},
		"not written": {whole, "disk full", "", verdict.Unknown, "disk full"},
		"changed":     {whole, "", "it was changed after the run", verdict.Unknown, "changed after the run"},
	} {
		if got := history.Records(&record.Record{History: c.history, Written: written, Failed: record.Failures{Files: c.failed}, Changed: c.changed}); got.Verdict != c.want || !strings.Contains(got.Reason, c.says) {
			t.Errorf("%s: the check of the history file returned %+v, want %s with %q", name, got, c.want, c.says)
		}
	}
	other := written
	other.OK, other.Failed = 2, 0
	if got := history.Records(&record.Record{History: whole, Written: other}); got.Verdict != verdict.Unknown {
		t.Errorf("want UNKNOWN, because the outcomes in the history file differ from those that the recorder counted; got %+v", got)
	}
}

func TestAPanicInTheLogOfOneNodeIsAFailure(t *testing.T) {
	for name, c := range map[string]struct {
		log       string
		collected string
		want      verdict.Verdict
	}{
		"no panic":                                  {"n2@3 leader: commit 17\n", "", verdict.Pass},
		"a panic":                                   {"n2@3 leader: commit 17\npanic: raft: commit 18 beyond log 17\n\ngoroutine 1 [running]:\n", "", verdict.Fail},
		"a fatal error of the Go runtime":           {"fatal error: concurrent map writes\n", "", verdict.Fail},
		"a panic inside a log line":                 {`{"level":"ERROR","msg":"http: panic serving: panic: nil map"}` + "\n", "", verdict.Fail},
		"the logs were not collected":               {"", "engine gone", verdict.Unknown},
		"a panic, and some logs were not collected": {"panic: x\n", "engine gone", verdict.Fail},
	} {
		dir, err := harness.CreateRunDir(t.TempDir(), "test", 1, time.Now())
		if err != nil {
			t.Fatal(err)
		}
		for node, log := range map[string]string{"n1": "started\n", "n2": c.log} {
			at, err := dir.Node(node)
			if err == nil {
				err = os.WriteFile(filepath.Join(at, "log"), []byte(log), 0o600)
			}
			if err != nil {
				t.Fatal(err)
			}
		}
		if got := panicsIn(dir.Dir(), record.Record{Logged: five[:2], Failed: record.Failures{NodeLogs: c.collected}}); got.Verdict != c.want {
			t.Errorf("%s: got %+v, want %s", name, got, c.want)
		}
		if got := panicsIn(dir.Dir(), record.Record{Logged: five[:3]}); c.want == verdict.Pass && got.Verdict != verdict.Unknown {
			t.Errorf("%s: without the log of one node, checkPanics returned %+v, want UNKNOWN", name, got)
		}
	}
}

func TestAStatusThatTheLabCannotReadFromAWorkingNodeIsNoFailure(t *testing.T) {
	for want, complete := range map[verdict.Verdict][]string{verdict.Unknown: {"n1", "n2"}, verdict.Fail: {"n1"}} {
		j := &trial{Record: record.Record{Converged: &record.Converged{Nodes: 2, Error: "n2: 404 Not Found", Unreadable: "n2"}, Final: &record.FinalReads{Complete: complete}}}
		j.check(checklist.Converged)
		if c := j.result.Checks[0]; c.Name != checklist.Converged || c.Verdict != want {
			t.Errorf("the final reads succeeded on %v: want %s, got %+v", complete, want, c)
		}
	}
}
