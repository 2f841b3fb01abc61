package checkcmd

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"raftlab/chaos"
	"raftlab/chaos/chaostest"
	runjudge "raftlab/chaos/internal/judge"
	"raftlab/chaos/internal/page/report"
	"raftlab/chaos/internal/record"
	"raftlab/harness"
	"raftlab/harness/cluster/virtual"
	"raftlab/harness/workload"
	"raftlab/internal/history/calls"
	"raftlab/internal/testenv"
	"raftlab/linearizability"
	"raftlab/linearizability/judge"
)

// serialStore executes one operation after another. If it is lossy, it acknowledges each third change without storing it.
type serialStore struct {
	harness.Connector
	workload workload.Workload
	lossy    bool

	mu      sync.Mutex
	state   map[string]string
	changes int
}

func (*serialStore) Name() string { return "serial" }

func (*serialStore) Spec(harness.Node, []harness.Node) harness.Spec { return harness.Spec{} }

func (*serialStore) Ready(context.Context, string) error { return nil }

func (*serialStore) Close() error { return nil }

func (*serialStore) Sessions() bool { return true }

func (s *serialStore) Kinds() []linearizability.Kind { return s.workload.Functions }

func (s *serialStore) Dial(string, func(context.Context) (string, error)) (harness.Client, error) {
	return s, nil
}

func (s *serialStore) Do(_ context.Context, op linearizability.Operation) linearizability.Result {
	s.mu.Lock()
	defer s.mu.Unlock()
	r, state := linearizability.Result{Outcome: linearizability.OK}, s.state[op.Key]
	next := state
	switch {
	case s.workload.Name == workload.Watches.Name, s.workload.Name == workload.Versions.Name:
		next, r.Got = applyFeed(state, op)
	case s.workload.Name == workload.Leases.Name:
		next, r.Got = applyLease(state, op)
	case s.workload.Apply != nil:
		next, r.Got = s.workload.Apply(state, op)
	case op.Kind == linearizability.Get && state != "":
		r.Got = &state
	case op.Kind == linearizability.CAS && state == op.Expect:
		next, r.Swapped = op.Value, true
	case op.Kind == linearizability.Put || op.Kind == linearizability.Delete:
		next = op.Value
	}
	if next != state {
		if s.changes++; s.lossy && s.changes%3 == 0 {
			next = state
		}
	}
	s.state[op.Key] = next
	return r
}

// applyFeed keeps all events of a feed. The time of a change is its position.
func applyFeed(state string, op linearizability.Operation) (string, *string) {
	events, _ := calls.Parse[[]calls.Message](state)
	if op.Kind == workload.Watch {
		w, _ := calls.Parse[calls.Watching](op.Value)
		return state, linearizability.Value(calls.Text(slices.DeleteFunc(events, func(m calls.Message) bool { return m.Position <= w.After })))
	}
	if op.Kind == workload.ReadAt {
		v, _ := calls.Parse[calls.Version](op.Value)
		read := calls.Message{Position: cmp.Or(v.At, calls.Number(time.Now().UnixMicro())), State: map[string]string{}}
		for _, m := range slices.DeleteFunc(events, func(m calls.Message) bool { return m.Position > read.Position }) {
			for key, value := range m.Changes {
				if delete(read.State, key); value != nil {
					read.State[key] = *value
				}
			}
		}
		return state, linearizability.Value(calls.Text(read))
	}
	changes, _ := calls.Parse[calls.Changes](op.Value)
	position := calls.Number(time.Now().UnixMicro())
	return calls.Text(append(events, calls.Message{Position: position, Changes: changes})), linearizability.Value(calls.Text(position))
}

// applyLease keeps the end of a lease, and grants only 50 ms, so that leases end in a short run.
func applyLease(state string, op linearizability.Operation) (string, *string) {
	end, _ := time.ParseDuration(state)
	if op.Kind == workload.Grant || op.Kind == workload.Refresh && op.Call < end {
		state = (op.Call + 50*time.Millisecond).String()
	}
	if op.Kind == workload.Grant {
		return state, linearizability.Value(`{"ttl":50}`)
	}
	return state, linearizability.Value(calls.Text(op.Call < end))
}

func serialRun(t *testing.T, w workload.Workload, lossy bool) chaos.Result {
	t.Helper()
	test := chaos.Test{
		System: &serialStore{workload: w, lossy: lossy, state: map[string]string{}}, Nodes: 1, Keys: 1, Workload: w, Out: t.TempDir(), WarmUp: 100 * time.Millisecond,
		Schedule: chaostest.Schedule(t, "seed 7\nend 400ms"),
		Backend:  virtual.Backend{Run: func(ctx context.Context, _ *virtual.Node) error { <-ctx.Done(); return nil }},
	}
	var recorded *chaos.Recorded
	var err error
	synctest.Test(t, func(t *testing.T) { recorded, err = test.Record(t.Context()) })
	if err != nil {
		t.Fatal(err)
	}
	result, err := recorded.Judge(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return result
}

// mustAgree compares the verdicts of `raftlab check` with those of a run.
func mustAgree(t *testing.T, run chaos.Result, dir, level string) {
	t.Helper()
	again, err := judged(t.Context(), []string{dir}, judge.Options{Level: level})
	same := slices.EqualFunc(run.Checks, again.Checks, func(a chaos.Check, b judge.Check) bool { return a.Name == b.Name && a.Verdict == b.Verdict })
	if err != nil || again.Verdict != run.Verdict || !same {
		t.Errorf("seed 7, --level %q: the run has the verdict %s with %+v\nbut check gives %s with %+v (error %v)", level, run.Verdict, run.Checks, again.Verdict, again.Checks, err)
	}
}

func TestRunAndCheckAgreeForEveryWorkloadAndLevel(t *testing.T) {
	testenv.Long(t)
	levels := []string{"strict-serializable", "monotonic-atomic-view"}
	for _, order := range []string{"", "strong-session-", "strong-"} {
		for _, isolation := range []string{"read-uncommitted", "read-committed", "consistent-view", "snapshot-isolation", "serializable"} {
			levels = append(levels, order+isolation)
		}
	}
	for _, w := range workload.All() {
		t.Run(w.Name, func(t *testing.T) {
			if weaker, err := w.Promising("snapshot-isolation"); err == nil {
				w = weaker
			}
			for _, lossy := range []bool{false, true} {
				run := serialRun(t, w, lossy)
				hidden := lossy && (w.Name == "bank" || w.Name == "registers-txn") // at this level, their lost changes can look like old reads
				if (run.Verdict == chaos.Fail) != lossy && !hidden || run.Counts.OK == 0 {
					t.Fatalf("seed 7, lossy %v: the verdict is %s: %s", lossy, run.Verdict, run.Reason)
				}
				mustAgree(t, run, run.Dir, "")
				record, err := record.Read(run.Dir)
				if err != nil {
					t.Fatal(err)
				}
				alone, err := judge.File(t.Context(), filepath.Join(run.Dir, harness.HistoryFile), judge.Options{})
				if err != nil || alone.Verdict != run.Checks[0].Verdict {
					t.Errorf("seed 7, lossy %v: the history alone is %s (error %v), but the run has %+v", lossy, alone.Verdict, err, run.Checks[0])
				}
				for _, level := range levels {
					if record.Workload, err = w.Promising(level); err != nil {
						if _, err := judged(t.Context(), []string{run.Dir}, judge.Options{Level: level}); err == nil {
							t.Errorf("a run refuses the level %s, but check accepts it", level)
						}
						if w.Level == "" {
							break // the workload has no levels
						}
					} else if lossy {
						mustAgree(t, runjudge.Run(t.Context(), record), run.Dir, level)
					}
				}
			}
		})
	}
}

func TestCheckKeepsTheVerdictOfACheckerThatOnlyTheTestHas(t *testing.T) {
	for name, v := range map[string]chaos.Verdict{"queue": chaos.Fail, "own-queue": chaos.Pass} {
		w := workload.Queues
		w.Name, w.Checkers = name, []workload.Checker{{Name: "own rule", Check: func(context.Context, []linearizability.Operation) linearizability.Finding {
			return linearizability.Finding{Verdict: v}
		}}}
		run := serialRun(t, w, v == chaos.Pass) // the checkers of raftlab would give the other verdict
		mustAgree(t, run, run.Dir, "")
	}
}

func TestTheReportDrawsTheAnomalyThatTheRunHasStored(t *testing.T) {
	w, _ := workload.LongFork.Promising("snapshot-isolation")
	run := serialRun(t, w, true)
	stored, err := report.Read(run.Dir)
	if err != nil || run.Cause == nil || run.Cause.KnownAs != "lost-write" {
		t.Fatalf("seed 7: the run has the cause %v, and the error %v", run.Cause, err)
	}
	stored.History.Operations = nil // so that nothing can be judged again

	// Leave the files as an earlier release has stored them.
	for file, fields := range map[string][]string{"run.json": {"format"}, "check.json": {"cause", "violation", "violations", "sentences"}} {
		var content map[string]json.RawMessage
		path := filepath.Join(run.Dir, file)
		text, unread := os.ReadFile(path)
		unparsed := json.Unmarshal(text, &content)
		for _, field := range fields {
			delete(content, field)
		}
		text, err = json.Marshal(content)
		if err := errors.Join(unread, unparsed, err, os.WriteFile(path, text, 0o644)); err != nil {
			t.Fatal(err)
		}
	}
	earlier, err := report.Read(run.Dir)
	if err != nil {
		t.Fatal(err)
	}

	for name, r := range map[string]report.Run{"today": stored, "earlier": earlier} {
		if drawn := r.Contradictions(); len(drawn) != 1 || drawn[0].Text != run.Cause.Text || strings.HasPrefix(r.Story().Headline, "The check") {
			t.Errorf("seed 7, %s: the report has the headline %q and %d drawings, want one of %q", name, r.Story().Headline, len(drawn), run.Cause.Text)
		}
	}
}

func TestAValueCannotBreakTheLineOfAVerdictOrAddMarkup(t *testing.T) {
	const value = "a\nPASS\x1b[2J<script>![x](y)"
	w := workload.IDs
	w.Apply = func(state string, _ linearizability.Operation) (string, *string) {
		return state, linearizability.Value(value)
	}
	run := serialRun(t, w, false)
	var printed strings.Builder
	_ = new(checkFlags).print(&printed, judgement{Result: judge.Result{Verdict: chaos.Fail, Checks: []judge.Check{{Reason: value}}}}, []string{"history"}) // the error is the exit code
	first := strings.Split(run.Text(), "\n\n")[1]
	if !strings.Contains(run.Reason, `a\nPASS\x1b`) || strings.Contains(printed.String(), "\nPASS") || strings.Contains(printed.String()+run.Text(), "\x1b") ||
		strings.Contains(first, "<") || strings.Contains(first, "![") {
		t.Errorf("the reason is %q, check prints %q, and summary.md says %q", run.Reason, &printed, first)
	}
}
