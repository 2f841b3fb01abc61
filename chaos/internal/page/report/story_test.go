package report

import (
	"slices"
	"strings"
	"testing"
	"time"

	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/record"
	"raftlab/harness"
	"raftlab/internal/harness/monitoring"
	"raftlab/linearizability"
)

func TestAViolationIsExplainedInWords(t *testing.T) {
	r := violating(t)
	s := r.Story()
	if s.Headline != "A stale read returned an old value." || !strings.HasPrefix(s.Lead, "Key kx: get (#303 at n1) returned old although ") {
		t.Errorf("Story returned %+v; want an explanation of the stale read #303 of key kx", s)
	}
	var told strings.Builder
	for _, f := range s.Facts {
		told.WriteString(f.Label + ": " + f.Text + "\n")
	}
	contains(t, told.String(),
		`wrong reply: Get on kx by client 4 at n1, called at 6.427 s, returned "old" after 3.0 ms (log index 40, term 2).`,
		`contradicts: Put new on kx by client 2 at n3, called at 6.000 s, returned "ok" after 10.0 ms (log index 41, term 3).`)
	if t.Failed() {
		t.Log("\n" + told.String())
	}
}

// The headline must not say that a write was lost if its value may have been replaced, or if only some nodes are behind.
func TestTheHeadlineSeparatesLostWritesFromStaleReads(t *testing.T) {
	op := func(kind linearizability.Kind, node, value string, call time.Duration) linearizability.Operation {
		o := linearizability.Operation{Node: node, Key: "kx", Kind: kind, Call: call, Return: call + ms}
		if kind == linearizability.Put {
			o.Value = value
		} else if value != "" {
			o.Got = &value
		}
		return o
	}
	const put, get = linearizability.Put, linearizability.Get
	final := op(get, "n3", "", 3*second)
	final.Phase = harness.FinalReads
	slow, timedOut := op(put, "n1", "v2", 1900*ms), op(put, "n1", "v1", second)
	slow.Return = 2100 * ms
	timedOut.Outcome = linearizability.Unknown
	for name, c := range map[string]struct {
		want string
		ops  []linearizability.Operation
	}{
		"a later read by another client returns the value": {"A read missed an acknowledged write.",
			[]linearizability.Operation{op(put, "n1", "v1", second), op(get, "n2", "", 2*second), op(get, "n3", "v1", 3*second)}},
		"the final read finds no value": {"An acknowledged write was lost.",
			[]linearizability.Operation{op(put, "n1", "v1", second), op(get, "n2", "", 2*second), final}},
		"another write replaces the value": {"A read missed an acknowledged write.",
			[]linearizability.Operation{op(put, "n1", "v1", second), slow, op(get, "n2", "", 2*second), op(get, "n3", "v2", 3*second)}},
		"a delete removes the value before the final read": {"A read missed an acknowledged write.",
			[]linearizability.Operation{op(put, "n1", "v1", second), op(get, "n2", "", 2*second), op(linearizability.Delete, "n1", "", 2500*ms), final}},
		"two isolated nodes return an older value": {"A stale read returned an old value.",
			[]linearizability.Operation{op(put, "n1", "v1", second), op(put, "n1", "v2", 2*second), op(get, "n4", "v1", 3*second), op(get, "n5", "v1", 4*second),
				op(put, "n1", "v3", 5*second), op(get, "n1", "v3", 6*second)}},
		"the write was never acknowledged": {"A read missed a value that a client had already seen.",
			[]linearizability.Operation{timedOut, op(get, "n1", "v1", 2*second), op(get, "n2", "", 2500*ms), final}},
	} {
		t.Run(name, func(t *testing.T) {
			m := newMaker()
			for i, op := range c.ops {
				op.Process, op.Client = i, i
				m.add(op)
			}
			if got := m.run(t).Story().Headline; got != c.want {
				t.Errorf("got %q, want %q", got, c.want)
			}
		})
	}
}

func TestAKeyThatDisappearsWhenAllNodesRestartIsNotBlamedOnAFailedDelete(t *testing.T) {
	m := newMaker()
	for i, op := range []linearizability.Operation{
		{Kind: linearizability.Put, Value: "v1"},
		{Kind: linearizability.Delete, Result: linearizability.Result{Outcome: linearizability.Failed, Error: "no leader"}},
		{Kind: linearizability.Get},
		{Kind: linearizability.Get, Phase: harness.FinalReads},
	} {
		op.Process, op.Client, op.Node, op.Key, op.Call = i, i, "n1", "kx", time.Duration(3*i+1)*second
		op.Return = op.Call + ms
		m.add(op)
	}
	r := m.run(t)
	if got, want := r.Story().Headline, "A rejected write took effect."; got != want {
		t.Errorf("while n1 is isolated, the headline is %q, want %q", got, want)
	}
	if facts := r.Story().Facts; !slices.Contains(facts, Fact{Label: "client", Text: FailureHint}) {
		t.Errorf("the report does not say that the client may be wrong: %+v", facts)
	}
	r.Faults[0].Members, r.Faults[0].Effect.Down = r.Nodes, r.Nodes
	if got, want := r.Story().Headline, "An acknowledged write was lost."; got != want {
		t.Errorf("after a crash of all nodes, the headline is %q, want %q", got, want)
	}
	if facts := r.Story().Facts; slices.Contains(facts, Fact{Label: "client", Text: FailureHint}) {
		t.Errorf("the report says that the client may be wrong, although the nodes lost data: %+v", facts)
	}
}

func TestTheFirstScreenSaysWhetherWritesWereLostAndQuotesErrors(t *testing.T) {
	read := func(value, phase string) linearizability.Operation {
		return linearizability.Operation{Kind: linearizability.Get, Phase: phase, Result: linearizability.Result{Got: &value}}
	}
	put := func(value string) linearizability.Operation {
		return linearizability.Operation{Kind: linearizability.Put, Value: value}
	}
	refused := put("v2")
	refused.Outcome, refused.Error = linearizability.Failed, "disk is full"
	for want, ops := range map[string][]linearizability.Operation{
		"<dt>lost writes</dt><dd>Yes.":            {put("v1"), put("v2"), read("v1", harness.FinalReads)},
		"<dt>lost writes</dt><dd>None found":      {put("v1"), put("v2"), read("v1", ""), read("v2", harness.FinalReads)},
		"<dt>lost writes</dt><dd>Inconclusive":    {put("v1"), put("v2"), read("v1", "")},
		"with error &#34;disk is full&#34;.</dd>": {put("v1"), refused, read("v2", "")},
	} {
		m := newMaker()
		for i, op := range ops {
			op.Process, op.Client, op.Node, op.Key, op.Call = i, i, "n1", "kx", time.Duration(i+1)*second
			op.Return = op.Call + ms
			m.add(op)
		}
		contains(t, rendered(t, m.run(t)), want)
	}
}

func TestTheClientIsNotBlamedIfAnotherViolationProvesThatTheSystemIsFaulty(t *testing.T) {
	for patterns, want := range map[[2]linearizability.Pattern]bool{
		{linearizability.PhantomFailure, linearizability.WrongRefusal}: true,
		{linearizability.PhantomFailure, linearizability.Unordered}:    true,
		{linearizability.PhantomFailure, linearizability.LostWrite}:    false,
		{linearizability.StaleRead, linearizability.PhantomFailure}:    false,
		{linearizability.WrongRefusal, linearizability.Unordered}:      false,
	} {
		var r linearizability.Report
		for _, pattern := range patterns {
			r.Keys = append(r.Keys, linearizability.KeyReport{Verdict: linearizability.Fail, Explanation: &linearizability.Explanation{Pattern: pattern}})
		}
		if got := BlamesFailure(r); got != want {
			t.Errorf("for the violations %v, BlamesFailure returned %t, want %t", patterns, got, want)
		}
	}
}

func TestOperationsThatAreOnlyCloseInTimeAreNotCalledContradictions(t *testing.T) {
	m := newMaker()
	value := "v1"
	for i, op := range []linearizability.Operation{
		{Kind: linearizability.Put, Value: "v0"}, {Kind: linearizability.Put, Value: "v1"},
		{Kind: linearizability.Put, Value: "v2", Result: linearizability.Result{Outcome: linearizability.Unknown}},
		{Kind: linearizability.CAS, Expect: "v1", Value: "v3"}, // refused
		{Kind: linearizability.Get, Result: linearizability.Result{Got: &value}},
	} {
		op.Process, op.Client, op.Node, op.Key, op.Call = i, i, "n1", "kx", time.Duration(i+1)*second
		op.Return = op.Call + ms
		m.add(op)
	}
	var labels []string
	for _, f := range m.run(t).Story().Facts {
		labels = append(labels, f.Label)
	}
	if got, want := strings.Join(labels, ", "), "lost writes, ① wrong reply, ② nearby, ③ nearby, ④ nearby, ⑤ nearby"; got != want {
		t.Errorf("the facts have the labels %s; want %s", got, want)
	}
}

func TestAViolationThatTheLabMayHaveCausedIsShownWithTheReason(t *testing.T) {
	r := violating(t)
	r.Verdict, r.Reason = verdict.Environment, "environment: the simulated disk has failed"
	r.Checks[0].Verdict, r.Checks[0].Reason = verdict.Unknown, "not judged: the lab may have destroyed durable data"
	r.Checks = append(r.Checks, verdict.Check{Name: "environment", Verdict: verdict.Environment, Reason: "the simulated disk has failed"})
	contains(t, rendered(t, r), "<dt>linearizable</dt><dd>Not judged: the lab may have destroyed durable data.</dd>",
		"<strong>These violations do not count.</strong> Not judged: the lab may have destroyed durable data.")
}

func TestEachVerdictIsExplained(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*Run)
		want   string
	}{
		"pass": {func(*Run) {}, "No violation found in 300 operations and 1 fault."},
		"unknown": {func(r *Run) {
			r.Verdict, r.Reason = verdict.Unknown, `"every fault proven" is unknown: fault #1 indeterminate`
			r.Checks[1] = verdict.Check{Name: "every fault proven", Verdict: verdict.Unknown, Reason: "fault #1 indeterminate"}
		}, "The test is inconclusive, so the verdict is unknown. \"every fault proven\" is unknown: fault #1 indeterminate."},
		"environment": {func(r *Run) { r.Verdict, r.Reason = verdict.Environment, "run: n1 ended with code 7" }, "The lab could not run the test. Run: n1 ended with code 7."},
		"a broken invariant": {func(r *Run) {
			r.Verdict = verdict.Fail
			r.Checks[1] = verdict.Check{Name: string(monitoring.OneLeaderPerTerm), Verdict: verdict.Fail, Reason: "at 5s: n1 and n2 both lead in term 3"}
			r.Observed.Findings = []monitoring.Finding{{At: 5 * second, Rule: monitoring.OneLeaderPerTerm, Text: "n1 and n2 both lead in term 3"}}
		}, `Two nodes were leaders in the same term. At 5s: n1 and n2 both lead in term 3.`},
		"a halt":       {func(r *Run) { r.Verdict, r.Interrupted, r.Halt = verdict.Unknown, true, &record.Halt{} }, "The lab killed all nodes"},
		"an interrupt": {func(r *Run) { r.Verdict, r.Reason, r.Interrupted = verdict.Unknown, "interrupted before the end", true }, "| interrupted: The run was stopped early."},
	} {
		t.Run(name, func(t *testing.T) {
			r := passing(t)
			c.change(&r)
			s := r.Story()
			text := s.Headline + " " + s.Lead
			for _, f := range s.Facts {
				text += " | " + f.Label + ": " + f.Text
			}
			if strings.Count(text, c.want) != 1 {
				t.Errorf("got  %s\nwant once %s", text, c.want)
			}
		})
	}
}

func TestAWrongSwapIsNotCalledARead(t *testing.T) {
	m := newMaker()
	for i, op := range []linearizability.Operation{
		{Kind: linearizability.Put, Value: "v1"},
		{Kind: linearizability.Delete},
		{Kind: linearizability.CAS, Expect: "v1", Value: "v2", Swapped: true},
	} {
		op.Process, op.Client, op.Node, op.Key, op.Call = i, i, "n1", "kx", time.Duration(i+1)*second
		op.Return = op.Call + ms
		m.add(op)
	}

	if got, want := m.run(t).Story().Headline, "A compare-and-set succeeded although the key had no value."; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestAFaultThatTheLabSkippedAfterTheFailureIsNotListed(t *testing.T) {
	for _, decided := range []*record.Decision{nil, {At: second, Check: verdict.LinearizableCheck}} {
		r := violating(t)
		r.Decided = decided
		r.Checks = append(r.Checks, verdict.Check{Name: "coverage", Verdict: verdict.Unknown, Reason: "fault #3 was never injected"})

		isListed := slices.ContainsFunc(r.Story().Facts, func(f Fact) bool { return f.Label == "coverage" })
		if isListed != (decided == nil) {
			t.Errorf("with the decision %v, got %+v", decided, r.Story().Facts)
		}
	}
}
