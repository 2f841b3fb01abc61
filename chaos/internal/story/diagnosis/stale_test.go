package diagnosis

import (
	"fmt"
	"testing"
	"time"

	"raftlab/chaos/internal/judge/anomaly"
	"raftlab/chaos/internal/record/records"
	"raftlab/linearizability"
)

// readingOwnWrites returns a run in which n1 writes 30 values before the partition. After each write, one node is asked at once, and again
// a little later. isStale says whether the first of the two reads returns the previous value.
func readingOwnWrites(isStale func(node string, step int) bool) Run {
	var ops []operation
	previous := "a"
	for step := range 30 {
		node := members[step%3]
		value := fmt.Sprint("v", step)
		at := time.Duration(220 + 25*step)

		first := value
		if isStale(node, step) {
			first = previous
		}
		ops = append(ops, put("n1", value, at), get(node, first, at+6), get(node, value, at+12))
		previous = value
	}
	return failover(ops...)
}

func TestAFollowerIsNamedOnlyIfTheRunRulesOutTheLeader(t *testing.T) {
	for name, c := range map[string]struct {
		isStale func(node string, step int) bool
		isNamed bool
	}{
		"only the followers lag":    {func(node string, _ int) bool { return node != "n1" }, true},
		"the leader is stale once":  {func(node string, step int) bool { return node != "n1" || step == 27 }, false},
		"two reads may be a chance": {func(_ string, step int) bool { return step == 10 || step == 11 }, false},
	} {
		run := readingOwnWrites(c.isStale)
		v := earliest(t, run)
		v.Symptom = anomaly.FollowerRead

		d := Explain(run, v)
		if (d.Title == "A follower served a stale read") != c.isNamed || (firstCause(d) == followerRead.name) != c.isNamed {
			t.Errorf("%s: got %q with %v", name, d.Title, d.Causes)
		}
	}
}

func TestNoFollowerIsSaidToAcknowledgeAWrite(t *testing.T) {
	d := explained(t, failover(put("n3", "b", 500), final("a")))
	requireTold(t, d, "put k = b, sent to n3 (follower, term 1), is acknowledged")
}

func TestAWriteThatWasAppliedBeforeTheStaleReadIsNotBlamedOnALateApply(t *testing.T) {
	swap := refused("a", put("n1", "b", 500))
	swap.Swapped = true
	stale := []operation{get("n1", "a", 600), get("n1", "b", 700)}

	for name, c := range map[string]struct {
		ops  []operation
		want bug
	}{
		"nothing shows that it was applied": {[]operation{put("n1", "b", 500)}, ackBeforeApply},
		"it is a compare-and-set":           {[]operation{swap}, bug{}},
		"a later write is visible":          {[]operation{put("n1", "b", 500), elsewhere(put("n1", "x", 520)), elsewhere(get("n1", "x", 540))}, bug{}},
	} {
		if got := firstCause(explained(t, failover(append(c.ops, stale...)...))); got != c.want.name {
			t.Errorf("%s: got the cause %q, want %q", name, got, c.want.name)
		}
	}
}

func TestAWriteThatNeverShowsIsNotBlamedOnALateApply(t *testing.T) {
	d := explained(t, failover(put("n1", "b", 500), get("n1", "a", 600), put("n1", "c", 700)))
	if len(d.Causes) > 0 {
		t.Errorf("got %v", d.Causes)
	}
	requireTold(t, d, "applied wrongly, late or not at all")
}

func TestARunWithoutAStatusRulesOutNoElection(t *testing.T) {
	run := failover(put("n1", "b", 500), get("n1", "a", 600), final("a"))
	run.Samples = nil
	v := earliest(t, run)
	v.Symptom = anomaly.LostWrite

	requireTold(t, Explain(run, v), "No fault came between the write and the wrong reply")
}

func TestAReadAtAnIsolatedFollowerDoesNotShowThatReadsSkipTheLog(t *testing.T) {
	redirected := elsewhere(absent(get("n3", "", 500)))
	cut := failover().Scheduled[0]
	cut.Nodes = []string{"n3"}
	cut.From = 400 * ms
	cut.To = 600 * ms
	cut.Effect.Cut = cut.Fault.Kind.Type().Impact.Cut(cut.Fault, cut.Nodes, members)

	d := explained(t, failover(redirected, put("n2", "b", 2500), until(4050, get("n1", "a", 2600))).with(cut))
	if len(d.Causes) > 0 {
		t.Errorf("got %v", d.Causes)
	}
}

func TestOneFailedReadShowsNoLease(t *testing.T) {
	timedOut := func(call time.Duration) operation { return failing(absent(get("n1", "", call))) }

	for want, later := range map[bug][]operation{localRead: {timedOut(3000)}, unsafeLease: {timedOut(3000), timedOut(3100)}} {
		d := explained(t, failover(append(later, put("n2", "b", 2500), get("n1", "a", 2600))...))
		if firstCause(d) != want.name {
			t.Errorf("after %d timeouts, got the cause %q, want %q", len(later), firstCause(d), want.name)
		}
	}
}

func withIndex(index uint64, op operation) operation {
	op.Index = index
	return op
}

func TestTheLogPositionsDecideWhichOfTwoReadsIsWrong(t *testing.T) {
	d := explained(t, failover(
		withIndex(12, put("n1", "b", 500)),
		withIndex(18, until(700, deleting(put("n1", "", 505)))),
		withIndex(11, absent(get("n3", "", 510))),
		withIndex(14, get("n3", "b", 600)),
	))
	requireTold(t, d, "acknowledges put k = b, at index 12", "returns no value, at index 11: wrong reply")
}

func TestAStaleReadOfAnotherKeyStandsForOneThatShowsLess(t *testing.T) {
	ambiguous := []operation{put("n1", "b", 500), until(700, deleting(put("n1", "", 505))), absent(get("n3", "", 510)), get("n3", "b", 520)}
	run := failover(append(ambiguous, elsewhere(put("n1", "x", 800)), elsewhere(absent(get("n2", "", 810))), elsewhere(get("n2", "x", 820)))...)
	run.Samples = nil

	if v := earliest(t, run); v.Key != "other" || v.At != 815*ms {
		t.Errorf("got %+v", v)
	}
}

func TestTheLossOfAKeyIsNotToldWithItsStaleRead(t *testing.T) {
	run := failover(put("n1", "b", 500), get("n3", "a", 510), get("n3", "b", 600), put("n1", "c", 900), get("n2", "b", 2500), final("b"))

	v, found := anomaly.NewTrace(run.Observed()).LostInTheEnd([]string{"k"})
	if !found || v.Pattern != linearizability.LostWrite {
		t.Fatalf("got %+v", v)
	}
	requireTold(t, Explain(run, Violation{Violation: v}), "write was lost", "acknowledges put k = c", "2.505 s  n2 (leader, term 2) returns b")
}

func TestAValueThatNobodyWroteShowsNoLostWrite(t *testing.T) {
	run := failover(get("n1", "x", 400), put("n1", "b", 500), final("x"))
	if v, found := anomaly.NewTrace(run.Observed()).LostInTheEnd([]string{"k"}); found {
		t.Errorf("got %+v", v)
	}
}

func TestALossUnderOneLeaderMayBeItsCache(t *testing.T) {
	for call, want := range map[time.Duration]string{2500: "An acknowledged write was lost", 4500: "An acknowledged write was lost or stayed invisible"} {
		if d := explained(t, failover(put("n2", "b", call), final("a"))); d.Title != want {
			t.Errorf("got %q, want %q", d.Title, want)
		}
	}
}

func TestALineThatRaftdLogsForTheLabIsNotShown(t *testing.T) {
	run := failover(put("n2", "b", 2500), get("n1", "a", 2600))
	run.Logs = map[string][]records.LogLine{"n1": {{At: 2550 * ms, Text: `{"level":"INFO","msg":"lab: first request","route":"GET /{key}"}`}}}

	if got := explained(t, run).LogLines(); len(got) > 0 {
		t.Errorf("got %q", got)
	}
}
