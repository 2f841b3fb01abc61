package report

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/record"
	"raftlab/harness"
	"raftlab/internal/harness/monitoring"
	"raftlab/linearizability"
)

const ms = time.Millisecond

func TestTheTimelineShowsTheRolesOfEachNode(t *testing.T) {
	r := violating(t)
	describe := func(node string) []string {
		var words []string
		for _, s := range r.lane(node) {
			words = append(words, fmt.Sprintf("%.1f-%.1f %s %d%s", s.From.Seconds(), s.To.Seconds(), s.Role, s.Term, s.Why))
		}
		return words
	}
	for node, want := range map[string][]string{
		"n1": {"0.0-4.5 leader 2", "4.5-8.0 pre-candidate 2", "8.0-11.9 follower 3"},
		"n3": {"0.0-5.0 follower 2", "5.0-11.9 leader 3"},
		"n5": {"0.0-5.0 follower 2", "5.0-9.0 follower 3", "9.0-10.0  0", "10.0-11.9 follower 3"},
	} {
		if got := describe(node); !cmp.Equal(got, want) {
			t.Errorf("the row of %s shows %q, want %q", node, got, want)
		}
	}
	r.Faults = append(r.Faults, fault.Record{Text: "loss n5", Number: 2, Nodes: []string{"n5"}, From: 8100 * ms, To: 9900 * ms},
		fault.Record{Text: "crash n5", Number: 3, Nodes: []string{"n5"}, From: 8900 * ms, To: 9900 * ms}, fault.Record{Text: "delay n5", Number: 4, Nodes: []string{"n5"}, From: 9300 * ms, To: 9900 * ms})
	if got := describe("n5")[2]; got != "9.0-10.0  0kill" {
		t.Errorf("n5 did not answer because of a kill, but the report names another cause: %s", got)
	}
	r.Samples["n2"] = slices.DeleteFunc(r.Samples["n2"], func(s monitoring.Sample) bool { return s.At > 6*second && s.At < 10*second })
	if got := describe("n2"); !slices.Contains(got, "6.0-10.0  0") {
		t.Errorf("n2 has no samples from 6 s to 10 s, but the row of n2 shows %q", got)
	}
}

func TestTheTimelineShowsAddedAndRemovedNodes(t *testing.T) {
	r := violating(t)
	cut := func(node string, from, to time.Duration) {
		r.Samples[node] = slices.DeleteFunc(r.Samples[node], func(s monitoring.Sample) bool { return s.At < from || s.At > to })
	}
	r.Samples["n6"] = slices.Clone(r.Samples["n4"])
	cut("n2", 0, 5*second)
	cut("n6", 8*second, 12*second)
	r.Nodes = []string{"n1", "n3", "n4", "n5", "n6"}
	page := rendered(t, r)
	for _, node := range []string{"n1", "n2", "n3", "n4", "n5", "n6"} {
		contains(t, page, `class="name" text-anchor="end">`+node+"<")
	}
	contains(t, page, "5 nodes of raftd", "<title>n2 follower in term 2\n0.000 s to 5.000 s", "<title>n6 follower in term 3\n8.000 s to 11.900 s")
}

func TestAvailabilityIsMeasuredBeforeDuringAndAfterEachFault(t *testing.T) {
	r := Run{}
	add := func(client int, call, ret time.Duration, outcome linearizability.Outcome, phase string) {
		op := linearizability.Operation{ID: int64(len(r.History.Operations) + 1), Client: client, Call: call, Return: ret, Kind: linearizability.Get, Phase: phase}
		op.Outcome = outcome
		r.History.Operations = append(r.History.Operations, op)
	}
	ok, unknown := linearizability.OK, linearizability.Unknown
	for i := range 10 {
		add(1, time.Duration(i)*100*ms, time.Duration(i)*100*ms+10*ms, ok, "warm up")
	}
	add(2, 1100*ms, 2100*ms, unknown, "fault 1")
	add(1, 1200*ms, 1220*ms, ok, "fault 1")
	add(1, 2600*ms, 2700*ms, ok, "fault 1")
	add(1, 3050*ms, 3075*ms, ok, "healed")
	add(9, 60*second, 61*second, ok, harness.FinalReads)
	r.Faults = []fault.Record{
		{Text: "pause leader", Number: 1, Nodes: []string{"n1"}, Leader: "n1", Term: 4, From: 1 * second, InForce: 1100 * ms, To: 3 * second},
		{Text: "crash leader", Number: 2}, // skipped
	}
	r.Observed.Elections = []monitoring.Election{{At: 1500 * ms, Term: 4, Node: "n1"}, {At: 1600 * ms, Term: 5, Node: "n2"}}
	rows := r.Availability()
	if len(rows) != 1 {
		t.Fatalf("the second fault was skipped, so want availability for the first fault only, got %d rows", len(rows))
	}
	a := rows[0]
	if a.NewLeader != 600*ms || a.Leader != "n2" || a.Term != 5 || a.Again != 75*ms {
		t.Errorf("the new leader is %s in term %d after %v, and the next success is after %v; want n2 in term 5 after 600 ms, and 75 ms", a.Leader, a.Term, a.NewLeader, a.Again)
	}
	if s := a.Before; s.OK != 10 || s.Median != 10*ms || s.PerSecond() != 10 || s.To != 1*second {
		t.Errorf("the availability before the fault is %+v; want 10 successes in 1 s, with a median of 10 ms", s)
	}
	if s := a.During; s.OK != 2 || s.P99 != 100*ms || s.Gap != 120*ms || s.Client != 2 || s.ClientGap != second {
		t.Errorf("the availability during the fault is %+v; want 2 successes, a P99 of 100 ms, a gap of 120 ms, and 1 s without an answer for client 2", s)
	}
	if s := a.After; s.OK != 1 || s.To != 3075*ms {
		t.Errorf("the availability after the fault is %+v; want one success until 3.075 s", s)
	}
}

func TestARunWithoutASuccessfulOperationIsOneOutage(t *testing.T) {
	var ops []linearizability.Operation
	for i := range 5 {
		op := linearizability.Operation{Call: time.Duration(i+1) * second, Return: time.Duration(i+2) * second}
		op.Outcome = linearizability.Failed
		ops = append(ops, op)
	}
	if got, want := WholeRun(ops), (record.Served{LongestGap: 5 * second, GapFrom: second}); got != want {
		t.Errorf("the summary of the run is %+v, want %+v", got, want)
	}
	r := passing(t)
	r.Elections, r.Gaps, r.History.Operations, r.Served = 0, nil, ops, WholeRun(ops) // the system does not report its leader
	page := rendered(t, r)
	contains(t, page, "<dt>median latency</dt><dd>–</dd>", "<dt>longest outage</dt><dd>5.00 s</dd>")
	if strings.Contains(page, ">no leader<") || strings.Contains(page, "without a leader") {
		t.Error("the report shows times without a leader, although the system does not report its leader")
	}
}

func TestOverlappingFaultsAreDrawnInSeparateRows(t *testing.T) {
	r := passing(t)
	r.Faults = append(r.Faults, r.Faults[0])
	r.Faults[1].Number, r.Faults[1].From = 2, 5*second
	drawing := string(r.Timeline())
	y := func(label string) string {
		before, _, ok := strings.Cut(drawing, ">"+label)
		if !ok {
			t.Fatalf("the timeline does not show the fault %s", label)
		}
		at := before[strings.LastIndex(before, ` y="`)+4:]
		return at[:strings.IndexByte(at, '"')]
	}
	if y("#1 partition") == y("#2 partition") {
		t.Error("two faults that overlap in time are drawn in the same row, want separate rows")
	}
}

func TestTheLatencyChartHasOnePathPerOutcome(t *testing.T) {
	m := newMaker()
	m.honest(300, 40*ms)
	m.stale()
	drawing := string(m.run(t).Timeline())
	counts := linearizability.Count(m.ops)
	for outcome, n := range map[string]int{"ok": counts.OK, "failed": counts.Failed, "unknown": counts.Unknown} {
		parts := strings.Split(drawing, `<path class="points `+outcome+`" d="`)
		if len(parts) != 2 {
			t.Fatalf("the latency chart has %d paths for the outcome %s, want 1", len(parts)-1, outcome)
		}
		d, _, _ := strings.Cut(parts[1], `"`)
		if got := strings.Count(d, "M"); got != n {
			t.Errorf("the latency chart has %d points for the outcome %s, want %d", got, outcome, n)
		}
	}
}

func TestTheDrawingOfAKeyKeepsTheOrderOfCallsAndReturns(t *testing.T) {
	r := violating(t)
	keys := r.Keys()
	if len(keys) != 1 || len(keys[0].Operations) != 4 {
		t.Fatalf("want one key with 4 operations, got %+v", keys)
	}
	var d keyDrawing
	ends := d.layOut(keys[0].Operations)
	for _, a := range keys[0].Operations {
		for _, b := range keys[0].Operations {
			if a.Outcome == linearizability.OK && a.Return < b.Call && ends[a.ID][1] >= ends[b.ID][0] {
				t.Errorf("#%d returned before #%d was called, but the first bar ends at x = %v, and the second bar begins at x = %v", a.ID, b.ID, ends[a.ID][1], ends[b.ID][0])
			}
		}
		if ends[a.ID][0] >= ends[a.ID][1] || ends[a.ID][1] > d.width {
			t.Errorf("the bar of operation #%d extends from x = %v to x = %v; want a positive width, and an end below %v", a.ID, ends[a.ID][0], ends[a.ID][1], d.width)
		}
	}
	contains(t, string(keys[0].Drawing), "① get → old · n1", "② put new · n3", "#1 partition leader → n1")
}

func TestTheDrawingOfAKeyShowsTheNearestOperations(t *testing.T) {
	m := newMaker()
	for i := range 60 { // much earlier reads
		m.add(linearizability.Operation{Process: i, Client: i, Node: "n1", Key: "kx", Kind: linearizability.Get, Call: time.Duration(i+1) * 10 * ms, Return: time.Duration(i+1)*10*ms + 5*ms})
	}
	m.stale()
	keys := m.run(t).Keys()
	if len(keys) != 1 || len(keys[0].Operations) != shownMax {
		t.Fatalf("want a drawing of one key with %d operations, got %+v", shownMax, keys)
	}
	marked := 0
	for _, op := range keys[0].Operations {
		if op.Mark != "" {
			marked++
		}
	}
	if marked != len(keys[0].Explanation.Operations) {
		t.Errorf("the drawing shows only %d of the %d operations that explain the violation", marked, len(keys[0].Explanation.Operations))
	}
}

func TestTheTimeAxisHasRoundNumbers(t *testing.T) {
	for _, c := range []struct {
		to   time.Duration
		want string
	}{
		{20 * second, "0 s 2 s 4 s 6 s 8 s 10 s 12 s 14 s 16 s 18 s 20 s"},
		{1 * second, "0 s 0.1 s 0.2 s 0.3 s 0.4 s 0.5 s 0.6 s 0.7 s 0.8 s 0.9 s 1 s"},
		{1<<63 - 1, "0 s 922338000 s 1844676000 s 2767014000 s 3689352000 s 4611690000 s 5534028000 s 6456366000 s 7378704000 s 8301042000 s"},
		{100 * second, "0 s 10 s 20 s 30 s 40 s 50 s 60 s 70 s 80 s 90 s 100 s"},
	} {
		var words []string
		for _, tick := range axis(c.to).ticks(10) {
			words = append(words, tickText(tick))
		}
		if got := strings.Join(words, " "); got != c.want {
			t.Errorf("an axis that ends at %v has the labels %s, want %s", c.to, got, c.want)
		}
	}
}

func TestShortPrintsDurationsWithAtMostThreeDigits(t *testing.T) {
	for d, want := range map[time.Duration]string{0: "0 µs", 870 * time.Microsecond: "870 µs", 2340 * time.Microsecond: "2.3 ms", 417 * ms: "417 ms", 1320 * ms: "1.32 s", 21400 * ms: "21.4 s", 20 * time.Minute: "20 min"} {
		if got := Short(d); got != want {
			t.Errorf("Short(%v) returned %s, want %s", d, got, want)
		}
	}
}

func TestTheReportShowsTheTimeLimitsOfTheRun(t *testing.T) {
	r := passing(t)
	r.Options["bounds"], r.Options["pace"] = map[string]any{"leader_ns": 6e10}, map[string]any{"election_ns": 5e9, "no_failover": true}
	contains(t, rendered(t, r), "<dt>leader within</dt><dd>1m0s</dd>", "<dt>election</dt><dd>5s</dd>", "<dt>no failover</dt><dd>true</dd>")
}

func TestALeaderThatTheLabSeesJustAfterTheRecoveryBelongsToTheFault(t *testing.T) {
	var r Run
	r.Faults = []fault.Record{{Text: "crash all", Number: 1, Nodes: []string{"n1"}, Term: 1, From: second, InForce: second, To: 2 * second}}
	for _, at := range []time.Duration{900 * ms, 2010 * ms, 2100 * ms, 5 * second} {
		write := linearizability.Operation{Kind: linearizability.Put, Call: at - ms, Return: at}
		write.Outcome = linearizability.OK
		r.History.Operations = append(r.History.Operations, write)
	}

	for seen, want := range map[time.Duration]string{2050 * ms: "n2", 4 * second: ""} {
		r.Observed.Elections = []monitoring.Election{{At: seen, Term: 2, Node: "n2"}}
		got := r.Availability()[0].Leader
		if got != want {
			t.Errorf("with an election at %v, got the new leader %q, want %q", seen, got, want)
		}
	}
}
