package verdict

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
	"raftlab/chaos/internal/record"
	"raftlab/harness"
	"raftlab/internal/harness/monitoring"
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
	if c := checkServerErrors(ops, record.Record{}.AnsweredBy); c.Verdict != Pass {
		t.Errorf("without a server error, the check returned %+v, want PASS", c)
	}
	ops[1].Error, ops[1].Bug = "500 Internal Server Error", true
	if c := checkServerErrors(append(ops, ops[1]), record.Record{}.AnsweredBy); c.Verdict != Fail || c.Reason != "n3 replied to the delete of key k (operation #2) with the error 500 Internal Server Error (and 1 more)" {
		t.Errorf("for two server errors, the check returned %+v; want FAIL with the text of the first error and `(and 1 more)`", c)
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
		want            Verdict
		says            string
	}{
		"whole":       {whole, "", "", Pass, ""},
		"torn":        {torn, "", "", Unknown, "12 bytes"},
		"short":       {short, "", "", Unknown, "but the file contains"},
		"not written": {whole, "disk full", "", Unknown, "disk full"},
		"changed":     {whole, "", "it was changed after the run", Unknown, "changed after the run"},
	} {
		if got := checkRecords(c.history, written, c.failed, c.changed); got.Verdict != c.want || !strings.Contains(got.Reason, c.says) {
			t.Errorf("%s: the check of the history file returned %+v, want %s with %q", name, got, c.want, c.says)
		}
	}
	other := written
	other.OK, other.Failed = 2, 0
	if got := checkRecords(whole, other, "", ""); got.Verdict != Unknown {
		t.Errorf("want UNKNOWN, because the outcomes in the history file differ from those that the recorder counted; got %+v", got)
	}
}

func TestAPanicInTheLogOfOneNodeIsAFailure(t *testing.T) {
	for name, c := range map[string]struct {
		log       string
		collected string
		want      Verdict
	}{
		"no panic":                                  {"n2@3 leader: commit 17\n", "", Pass},
		"a panic":                                   {"n2@3 leader: commit 17\npanic: raft: commit 18 beyond log 17\n\ngoroutine 1 [running]:\n", "", Fail},
		"a fatal error of the Go runtime":           {"fatal error: concurrent map writes\n", "", Fail},
		"a panic inside a log line":                 {`{"level":"ERROR","msg":"http: panic serving: panic: nil map"}` + "\n", "", Fail},
		"the logs were not collected":               {"", "engine gone", Unknown},
		"a panic, and some logs were not collected": {"panic: x\n", "engine gone", Fail},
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
		if got := checkPanics(judgeOfLogs(dir.Dir(), []string{"n1", "n2"}, nil).logs, c.collected); got.Verdict != c.want {
			t.Errorf("%s: got %+v, want %s", name, got, c.want)
		}
		if got := checkPanics(judgeOfLogs(dir.Dir(), []string{"n1", "n2", "n3"}, nil).logs, ""); c.want == Pass && got.Verdict != Unknown {
			t.Errorf("%s: without the log of one node, checkPanics returned %+v, want UNKNOWN", name, got)
		}
	}
}

func TestAnInvariantCheckIsUnknownIfNoNodeReportedItsState(t *testing.T) {
	rules := []monitoring.Rule{monitoring.OneLeaderPerTerm, monitoring.CommitMonotonic, monitoring.EqualStateHash}
	seen := monitoring.Observed{Samples: 10, Failed: 2, Compared: 3, Applied: 4, Hashed: 4, Hashes: 4, Commit: 9, Elections: []monitoring.Election{{Term: 1, Node: "n1"}}}
	for _, rule := range rules {
		if c := checkInvariant(rule, seen, ""); c.Verdict != Pass {
			t.Errorf("the check %s does not pass for a correct run: %+v", rule, c)
		}
		if c := checkInvariant(rule, monitoring.Observed{Samples: 5, Failed: 5}, ""); c.Verdict != Unknown {
			t.Errorf("no node reported its state, so want UNKNOWN from the check %s, got %+v", rule, c)
		}
		for _, broken := range rules {
			bad := seen
			bad.Findings = []monitoring.Finding{{Rule: broken, Text: "n1 and n2 differ"}}
			want := Pass
			if broken == rule {
				want = Fail
			}
			if c := checkInvariant(rule, bad, ""); c.Verdict != want {
				t.Errorf("for a run that violates %s, the check %s returned %+v, want %s", broken, rule, c, want)
			}
		}
	}
}

func TestTheStateHashesOfASingleNodeAreNotCompared(t *testing.T) {
	seen := monitoring.Observed{Samples: 100, Applied: 40, Hashed: 40, Hashes: 40, Commit: 9, Last: map[string]monitoring.Sample{"n1": {}}}
	if c := checkInvariant(monitoring.EqualStateHash, seen, ""); c.Verdict != Nothing {
		t.Errorf("the cluster has only one node, so want NOTHING, got %+v", c)
	}
	seen.Findings = []monitoring.Finding{{Rule: monitoring.EqualStateHash, Text: "n1 has two hashes at index 7"}}
	if c := checkInvariant(monitoring.EqualStateHash, seen, ""); c.Verdict != Fail {
		t.Errorf("one node reported two hashes for the same state, so want FAIL, got %+v", c)
	}
}

// If a harness.System reports no values, or always the same values, the nodes seem to agree even if their states differ.
func TestAnInvariantCheckIsUnknownIfNodesReportOnlyConstantValues(t *testing.T) {
	honest := monitoring.Observed{Samples: 100, Compared: 50, Applied: 40, Hashed: 40, Hashes: 40, Commit: 9}
	for name, c := range map[string]struct {
		rule   monitoring.Rule
		change func(*monitoring.Observed)
		want   string
	}{
		"one hash for all states":                          {monitoring.EqualStateHash, func(o *monitoring.Observed) { o.Hashes = 1 }, "the same at 40 applied indexes"},
		"one applied index":                                {monitoring.EqualStateHash, func(o *monitoring.Observed) { o.Applied, o.Hashed, o.Hashes = 1, 1, 1 }, "applied index never changed"},
		"hashes without an applied index":                  {monitoring.EqualStateHash, func(o *monitoring.Observed) { o.Applied, o.Hashed, o.Compared = 0, 0, 0 }, "a state hash, but no applied index"},
		"the same state hash at only two applied indexes":  {monitoring.EqualStateHash, func(o *monitoring.Observed) { o.Hashed, o.Hashes = 2, 1 }, ""},
		"several applied indexes with the same state hash": {monitoring.EqualStateHash, func(o *monitoring.Observed) { o.Hashes = 12 }, ""},
	} {
		seen := honest
		c.change(&seen)
		got := checkInvariant(c.rule, seen, "")
		if (got.Verdict == Pass) != (c.want == "") || !strings.Contains(got.Reason, c.want) {
			t.Errorf("%s: the invariant check returned %+v; want a reason that contains %q (if empty: want PASS)", name, got, c.want)
		}
	}
}

func TestTheVerdictSaysThatTheLeaderWasNotKnown(t *testing.T) {
	r := Result{}
	r.Verdict = Pass
	r.Faults = []fault.Record{{Fault: fault.Fault{Kind: fault.Partition, Target: fault.Leader}, Nodes: []string{"n1"}}}
	if want := "the leader was unknown"; !strings.Contains(r.Text(), want) {
		t.Errorf("the lab did not know the target of a fault at the leader, but the summary is %q; want %q", r.Text(), want)
	}
	r.Faults[0].Leader, r.Faults[0].Evidence.Outcome = "n1", fault.Verified
	if want := "no violation found in 0 operations and 1 fault"; r.reason(false) != want || len(r.Caveats()) > 0 {
		t.Errorf("the leader was known, and the reason is %q; want %q", r.reason(false), want)
	}
}

func TestAStatusThatTheLabCannotReadFromAWorkingNodeIsNoFailure(t *testing.T) {
	for want, complete := range map[Verdict][]string{Unknown: {"n1", "n2"}, Fail: {"n1"}} {
		j := &judge{Record: record.Record{Converged: &record.Converged{Nodes: 2, Error: "n2: 404 Not Found", Unreadable: "n2"}, Final: &record.FinalReads{Complete: complete}}}
		j.settled()
		if c := j.result.Checks[0]; c.Name != checklist.Converged || c.Verdict != want {
			t.Errorf("the final reads succeeded on %v: want %s, got %+v", complete, want, c)
		}
	}
}
