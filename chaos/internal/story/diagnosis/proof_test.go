package diagnosis

import (
	"slices"
	"strings"
	"testing"
	"time"

	"raftlab/chaos/internal/judge/anomaly"
	"raftlab/chaos/internal/record/traffic"
	"raftlab/harness"
	"raftlab/linearizability"
)

func firstCause(d Diagnosis) string {
	if len(d.Causes) == 0 {
		return ""
	}
	return d.Causes[0].Name
}

func finalAt(node, value string, call time.Duration) operation {
	op := get(node, value, call)
	op.Phase = harness.FinalReads
	return op
}

func failing(op operation) operation {
	op.Outcome = linearizability.Failed
	return op
}

func TestNoLossIsClaimedThatAStaleReadOrARefusalExplains(t *testing.T) {
	refusedDelete := failing(until(4050, put("n1", "", 900)))
	refusedDelete.Kind = linearizability.Delete
	nothing := final("")
	nothing.Got = nil

	for name, run := range map[string]Run{
		"the last final read is stale": failover(put("n2", "b", 5400), finalAt("n2", "b", 5500), finalAt("n3", "a", 5510)),
		"the leader is known to lag": failover(
			put("n2", "b", 4500), get("n2", "a", 4700), get("n2", "b", 4800), put("n2", "c", 5400), final("b")),
		"a stale read orders two writes": failover(
			put("n2", "b", 4500), put("n2", "c", 4501), get("n2", "c", 4510), get("n3", "b", 4520), final("c")),
		"a refused delete may have taken effect": failover(refusedDelete, nothing),
	} {
		all := separated(t, run)
		claimsLoss := func(v Violation) bool { return v.Symptom.Loses() || v.Symptom == anomaly.Conflict }
		if len(all) == 0 || slices.ContainsFunc(all, claimsLoss) {
			t.Errorf("%s: got %+v, want a violation without a loss", name, all)
		}
	}
}

func TestARefusedWriteThatTakesEffectHasItsOwnTitleAndCause(t *testing.T) {
	d := explained(t, failover(failing(until(4050, put("n1", "b", 900))), refused("a", put("n2", "c", 4500)), final("b")))
	if d.Title != "A rejected write took effect" || firstCause(d) != refusalAfterAppend.name {
		t.Errorf("got %q with %v", d.Title, d.Causes)
	}
}

// withRequest adds a request with fields such as "term=1", and a reply that accepts it.
func withRequest(run Run, at time.Duration, from, to, fields string, entries ...traffic.Span) Run {
	m := traffic.Message{From: from, To: to, Sent: at * ms, Arrived: (at + 1) * ms, Body: traffic.Body{Entries: entries}}
	for field := range strings.FieldsSeq(fields) {
		name, value, _ := strings.Cut(field, "=")
		m.Fields = append(m.Fields, traffic.Field{Name: name, Value: value})
	}

	reply := traffic.Message{From: to, To: from, Sent: (at + 2) * ms, Answers: len(run.Traffic.Messages) + 1}
	reply.Fields = []traffic.Field{{Name: "success", Value: "true"}}
	run.Traffic.Messages = append(slices.Clone(run.Traffic.Messages), m, reply)
	return run
}

func TestTheMessagesDecideBetweenTheCausesOfALoss(t *testing.T) {
	begun := func(ops ...operation) Run {
		return withRequest(failover(ops...), 201, "n1", "n3", "term=1 prevLogIndex=0 leaderCommit=0", traffic.Span{Term: 1, Count: 1})
	}
	loss := begun(put("n1", "b", 500), final("a"))
	void := begun(put("n2", "b", 2500), until(4050, put("n1", "c", 3500)), final("b"))
	commitsOldEntry := func(sent ...traffic.Span) Run {
		run := withRequest(loss, 2100, "n2", "n3", "term=2 prevLogIndex=0 leaderCommit=0", sent...)
		return withRequest(run, 2200, "n2", "n3", "term=2 prevLogIndex=1 leaderCommit=1")
	}

	for i, c := range []struct {
		run  Run
		want bug
	}{
		{withRequest(loss, 510, "n1", "n3", "term=1 prevLogIndex=2 leaderCommit=2"), wrongMatchIndex},
		{withRequest(loss, 510, "n1", "n3", "term=1 prevLogIndex=1 leaderCommit=1"), bug{}},
		{withRequest(loss, 1900, "n2", "n3", "term=2 lastLogTerm=0"), longestLog},
		{withRequest(loss, 1900, "n2", "n3", "term=2 lastLogTerm=1"), bug{}},
		{commitsOldEntry(traffic.Span{Term: 1, Count: 1}), oldTermCommit},
		{commitsOldEntry(traffic.Span{Term: 1, Count: 1}, traffic.Span{Term: 2, Count: 1}), bug{}},
		{withRequest(void, 4040, "n2", "n1", "term=2 prevLogIndex=0 leaderCommit=2"), commitPastMatch},
		{withRequest(void, 4040, "n2", "n1", "term=2 prevLogIndex=1 leaderCommit=2", traffic.Span{Term: 2, Count: 1}), ackByIndex},
	} {
		got := firstCause(explained(t, c.run))
		if got != c.want.name {
			t.Errorf("case %d: got %q, want %q", i, got, c.want.name)
		}
	}
}

func TestAnEntryThatArrivedBeforeTheHistoryBeganCountsAsDelivered(t *testing.T) {
	loss := failover(put("n1", "b", 500), final("a"))
	loss = withRequest(loss, -20, "n1", "n3", "term=1 prevLogIndex=0 leaderCommit=0", traffic.Span{Term: 1, Count: 1})
	loss = withRequest(loss, 510, "n1", "n3", "term=1 prevLogIndex=1 leaderCommit=1")

	got := firstCause(explained(t, loss))
	if got != "" {
		t.Errorf("got the cause %q, want none", got)
	}
}

func TestALossWithoutACauseNamesTheFieldsThatWouldDecide(t *testing.T) {
	d := explained(t, failover(put("n1", "b", 500), final("a")))
	if !strings.Contains(strings.Join(d.Hints, " "), "applied and hash") {
		t.Errorf("got %q", d.Hints)
	}
}

func TestTwoLeadersGetTheHintThatThisCanBeADesign(t *testing.T) {
	run := failover()
	run.Samples["n3"][5].Status.Role = leaderRole

	d := Explain(run, Violation{Symptom: anomaly.TwoLeaders, At: 600 * ms})
	if !strings.Contains(strings.Join(d.Hints, " "), "term * N + leader id") {
		t.Errorf("got %q", d.Hints)
	}
}
