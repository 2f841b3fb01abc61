package judge

import (
	"slices"
	"strings"
	"testing"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/judge/checklist"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/record"
	"raftlab/harness"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/monitoring"
	"raftlab/linearizability"
)

// lively returns a run of 45 s with a fault from 10 s to 30 s. Client 1 tries all nodes, and has one successful operation per
// second.
func lively() (record.Record, []linearizability.Operation) {
	sec := time.Second
	r := record.Record{Summary: record.Summary{
		Faults: []fault.Record{{Number: 1, Fault: fault.Fault{Kind: fault.Crash}, Members: five[:3], From: 10 * sec, To: 30 * sec, Evidence: fault.Evidence{Outcome: fault.Verified}, Effect: fault.Effect{Down: []string{"n1"}}}},
	}, Observed: monitoring.Observed{Leaderless: []control.Interval{{From: 10 * sec, To: 11 * sec}}}}
	var ops []linearizability.Operation
	for i := range 45 {
		ops = append(ops, linearizability.Operation{Client: 1, Call: time.Duration(i)*sec + 1, Return: time.Duration(i)*sec + 2,
			Result: linearizability.Result{Outcome: linearizability.OK}})
	}
	return r, ops
}

// availabilityOf returns what the rule of progress alone says. The whole run counts as its warm-up, so the check doesn't also ask whether
// an outage means that the store has no failover.
func availabilityOf(b record.Bounds, r record.Record, clients []int, ops []linearizability.Operation) verdict.Check {
	r.Bounds, r.TryAll, r.History.Operations = b, clients, ops
	r.ScheduleFrom = time.Hour
	return checkOf(r, checklist.Availability)
}

// silence makes all operations fail while no node leads.
func silence(r record.Record, ops []linearizability.Operation) {
	for i, op := range ops {
		if slices.ContainsFunc(r.Observed.Leaderless, func(gap control.Interval) bool { return op.Return > gap.From && op.Return < gap.To }) {
			ops[i].Outcome = linearizability.Failed
		}
	}
}

// limitMemory changes the fault of a run: the kernel kills two of three nodes at the given time, and they run again at 30 s. There is
// no leader from 10 s to 30 s.
func limitMemory(r *record.Record, killed time.Duration) {
	w := &r.Faults[0]
	w.Fault.Kind, w.Nodes, w.Effect.Down = fault.Memory, []string{"n1", "n2"}, []string{"n1", "n2"}
	down := control.Interval{From: killed, To: w.To}
	w.Killed, r.Observed.Leaderless[0].To = map[string]control.Interval{"n1": down, "n2": down}, w.To
}

// starve changes the fault of a run: one node lacks memory while n1 leads, and is not killed. There is no leader from 10 s to 22 s.
func starve(r *record.Record, node string) {
	w := &r.Faults[0]
	w.Fault.Kind, w.Nodes, w.Leader, w.Effect.Down = fault.Memory, []string{node}, "n1", nil
	r.Observed.Leaderless[0].To = 22 * time.Second
}

func TestExceedingAWaitLimitFailsTheAvailabilityCheck(t *testing.T) {
	clients := []int{1}
	bounds := record.Bounds{}.Or(3, harness.Pace{})
	for _, row := range []struct {
		name  string
		spoil func(*record.Record, []linearizability.Operation)
		want  verdict.Verdict
		says  string
	}{
		{"a correct run", func(*record.Record, []linearizability.Operation) {}, verdict.Pass, ""},
		{"no leader for long", func(r *record.Record, _ []linearizability.Operation) { r.Observed.Leaderless[0].To = 21 * time.Second }, verdict.Fail, "no leader for 11s although a majority was connected; the limit is 10s"},
		{"no leader while a fault left no majority", func(r *record.Record, _ []linearizability.Operation) {
			r.Observed.Leaderless[0].To = 31 * time.Second
			r.Faults[0].Effect.Down = []string{"n1", "n2"}
		}, verdict.Pass, ""},
		{"no leader for 11 s after the majority had returned", func(r *record.Record, _ []linearizability.Operation) {
			r.Observed.Leaderless[0].To = 41 * time.Second
			r.Faults[0].Effect.Down = []string{"n1", "n2"}
		}, verdict.Fail, "no leader for 11s"},
		{"no leader until a busy container engine had restarted the majority", func(r *record.Record, _ []linearizability.Operation) {
			r.Observed.Leaderless[0].To = 45 * time.Second
			r.Faults[0].Effect.Down, r.Faults[0].HealedAt = []string{"n1", "n2"}, 44*time.Second
		}, verdict.Pass, ""},
		{"no leader while a majority was down because of a fault without evidence", func(r *record.Record, _ []linearizability.Operation) {
			r.Observed.Leaderless[0].To = 31 * time.Second
			r.Faults[0].Effect.Down, r.Faults[0].Evidence.Outcome = []string{"n1", "n2"}, fault.Skipped
		}, verdict.Pass, ""},
		{"no leader until the kernel killed the majority at 22 s", func(r *record.Record, _ []linearizability.Operation) {
			limitMemory(r, 22*time.Second)
		}, verdict.Unknown, "no leader for 12s"},
		{"no leader while the leader lacked memory", func(r *record.Record, _ []linearizability.Operation) { starve(r, "n1") }, verdict.Unknown, "no leader for 12s"},
		{"no leader while a follower lacked memory", func(r *record.Record, _ []linearizability.Operation) { starve(r, "n2") }, verdict.Fail, "no leader for 12s"},
		{"no leader while the leader of a store with failover lacked memory", func(r *record.Record, _ []linearizability.Operation) {
			starve(r, "n1")
			r.HasFailover = true
		}, verdict.Fail, "no leader for 12s"},
		{"no leader after the kernel killed the majority at 15 s", func(r *record.Record, _ []linearizability.Operation) {
			limitMemory(r, 15*time.Second)
		}, verdict.Pass, ""},
		{"no leader while the lab did not forward connections", func(r *record.Record, _ []linearizability.Operation) {
			r.Observed.Leaderless[0].To, r.Interruptions = 24*time.Second, []control.Interval{{From: 15 * time.Second, To: 24 * time.Second}}
		}, verdict.Pass, ""},
		{"no leader after the lab had not forwarded connections", func(r *record.Record, _ []linearizability.Operation) {
			r.Observed.Leaderless[0].To, r.Interruptions = 24*time.Second, []control.Interval{{From: 5 * time.Second, To: 11 * time.Second}}
		}, verdict.Fail, "no leader for 13s"},
		{"a client without a successful operation for 18 s", func(_ *record.Record, ops []linearizability.Operation) {
			for i := 12; i < 30; i++ {
				ops[i].Outcome = linearizability.Failed
			}
		}, verdict.Fail, "client 1 was not served for 18s"},
		{"a client program that needs 18 s to start", func(_ *record.Record, ops []linearizability.Operation) {
			for i := 12; i < 30; i++ {
				ops[i].Outcome, ops[i].Starting = linearizability.Failed, true
			}
		}, verdict.Pass, ""},
		{"a client without a successful operation until the end of the load", func(_ *record.Record, ops []linearizability.Operation) {
			for i := 12; i < 45; i++ {
				ops[i].Outcome = linearizability.Unknown
			}
		}, verdict.Fail, "client 1 was not served for 32s"},
	} {
		r, ops := lively()
		row.spoil(&r, ops)
		silence(r, ops)
		c := availabilityOf(bounds, r, clients, ops)
		if c.Verdict != row.want || !strings.Contains(c.Reason, row.says) {
			t.Errorf("%s: the availability check returned %+v, want %s with the reason %q", row.name, c, row.want, row.says)
		}
	}
	r, ops := lively()
	if c := availabilityOf(bounds, r, nil, ops); c.Verdict != verdict.Unknown {
		t.Errorf("no client tries all nodes, so want UNKNOWN, got %+v", c)
	}
	r.Observed.Leaderless[0].To, r.NoMonitor = 40*time.Second, "no Inspect"
	if c := availabilityOf(bounds, r, clients, ops); c.Verdict != verdict.Pass {
		t.Errorf("the system does not report its leader, so the time without a leader must not count: want PASS, got %+v", c)
	}
}

// With a delay of 600 ms on each link, a commit takes 1.2 s, but an operation may take only 1 s.
func TestALongWaitIsAFailureUnlessTheFaultCanExplainIt(t *testing.T) {
	for _, row := range []struct {
		fault, nodes string
		to           time.Duration
		want         verdict.Verdict
	}{
		{"delay all delay=600ms", "n1 n2 n3", 34 * time.Second, verdict.Unknown},
		{"client-cut all", "n1 n2 n3", 34 * time.Second, verdict.Unknown},
		{"delay all delay=200ms", "n1 n2 n3", 34 * time.Second, verdict.Unknown}, // no election can succeed with a timeout of 150 to 300 ms
		{"delay leader delay=600ms", "n1", 34 * time.Second, verdict.Unknown},
		{"delay follower delay=600ms", "n3", 34 * time.Second, verdict.Fail},
		{"loss all loss=50%", "n1 n2 n3", 34 * time.Second, verdict.Unknown},
		{"bandwidth all rate=1KiB", "n1 n2 n3", 34 * time.Second, verdict.Unknown},
		{"duplicate all", "n1 n2 n3", 34 * time.Second, verdict.Fail},
		{"delay all delay=1ms", "n1 n2 n3", 34 * time.Second, verdict.Fail},
		{"reorder all", "n1 n2 n3", 34 * time.Second, verdict.Fail},
		{"loss all", "n1 n2 n3", 34 * time.Second, verdict.Fail},
		{"bandwidth all", "n1 n2 n3", 34 * time.Second, verdict.Fail},
		{"disk-slow all delay=1s", "n1 n2 n3", 34 * time.Second, verdict.Unknown},
		{"disk-slow majority", "n2 n3", 34 * time.Second, verdict.Unknown}, // an election needs two fsyncs of 100 ms
		{"disk-slow all delay=10ms", "n1 n2 n3", 34 * time.Second, verdict.Fail},
		{"disk-slow leader delay=1s", "n1", 34 * time.Second, verdict.Fail}, // the other nodes can elect another leader
		{"disk-slow all delay=1s", "n1 n2 n3", 14 * time.Second, verdict.Fail},
		{"cpu all", "n1 n2 n3", 34 * time.Second, verdict.Unknown},
		{"cpu leader", "n1", 34 * time.Second, verdict.Fail},
		{"failpoint all name=beforeSave terms=sleep(5000)", "n1 n2 n3", 34 * time.Second, verdict.Unknown},
		{"clock-rate all rate=0.05", "n1 n2 n3", 34 * time.Second, verdict.Unknown},
		{"clock-rate all", "n1 n2 n3", 34 * time.Second, verdict.Fail},
		{"delay all delay=600ms", "n1 n2 n3", 14 * time.Second, verdict.Fail}, // clients were not served for 20 s after the heal
	} {
		r, ops := lively()
		w := &r.Faults[0]
		w.Fault, _ = fault.ParseFault(row.fault)
		w.Nodes, w.Leader, w.To = strings.Fields(row.nodes), "n1", row.to
		w.SetEffects(five[:3], fault.Effect{})
		r.Observed.Leaderless[0].To = 34 * time.Second
		for i := 10; i < 34; i++ {
			ops[i].Outcome = linearizability.Unknown
		}
		if c := availabilityOf(record.Bounds{}.Or(3, harness.Pace{}), r, []int{1}, ops); c.Verdict != row.want || !strings.Contains(c.Reason, "no leader for") {
			t.Errorf("clients were not served for 24 s, and the fault %s lasted %v: want %s, got %+v", row.fault, w.To-w.From, row.want, c)
		}
	}
}

func TestASlowDiskExplainsALongWaitOnlyWhileItsNodeLeads(t *testing.T) {
	for node, want := range map[string]verdict.Verdict{"n1": verdict.Unknown, "n2": verdict.Fail} {
		r, ops := lively()
		w := &r.Faults[0]
		w.Fault, _ = fault.ParseFault("disk-slow one delay=300ms")
		w.Nodes, w.Leader, w.To, r.Observed.Leaderless, r.Observed.Elections = []string{node}, "n1", 34*time.Second, nil, nil
		w.SetEffects(five[:3], fault.Effect{})
		for i := 10; i < 34; i++ {
			ops[i].Outcome = linearizability.Unknown
		}
		if c := availabilityOf(record.Bounds{}.Or(3, harness.Pace{}), r, []int{1}, ops); c.Verdict != want {
			t.Errorf("n1 led, and %s had the slow disk: want %s, got %+v", node, want, c)
		}
	}
}

func TestALongWaitDuringAPartitionIsAFailureUnlessASecondFaultCanExplainIt(t *testing.T) {
	sec := time.Second
	for _, row := range []struct {
		second   string
		from, to time.Duration
		waits    bool // the changed clock makes timers of the node fire too early or too late
		want     verdict.Verdict
	}{
		{"cpu n3", 10 * sec, 34 * sec, false, verdict.Unknown}, // the partition leaves n3, n4 and n5, so n3 is needed for a majority
		{"delay n3 delay=600ms", 10 * sec, 34 * sec, false, verdict.Unknown},
		{"cpu n3", 30 * sec, 34 * sec, false, verdict.Fail},
		{"cpu n1", 10 * sec, 34 * sec, false, verdict.Fail},
		{"clock-skew n3", 9 * sec, 12 * sec, true, verdict.Unknown},
		{"clock-skew n3", 9 * sec, 12 * sec, false, verdict.Fail},
		{"clock-skew n3", 36 * sec, 39 * sec, true, verdict.Fail},
	} {
		r, ops := lively()
		r.Faults, r.Observed.Leaderless[0].To = nil, 34*sec
		for i, f := range []struct {
			text, nodes string
			from, to    time.Duration
		}{{"partition minority", "n1 n2", 10 * sec, 34 * sec}, {row.second, strings.Fields(row.second)[1], row.from, row.to}} {
			parsed, err := fault.ParseFault(f.text)
			if err != nil {
				t.Fatal(err)
			}
			w := fault.Record{Number: i + 1, Fault: parsed, Nodes: strings.Fields(f.nodes), Leader: "n5", From: f.from, To: f.to}
			w.Evidence = fault.Evidence{Outcome: fault.Verified, Waits: i == 1 && row.waits}
			w.SetEffects(five, fault.Effect{})
			r.Faults = append(r.Faults, w)
		}
		silence(r, ops)
		if c := availabilityOf(record.Bounds{}.Or(5, harness.Pace{}), r, []int{1}, ops); c.Verdict != row.want || !strings.Contains(c.Reason, "no leader for 24s") {
			t.Errorf("a partition left no leader for 24 s, and the second fault was %+v: want %s because of the missing leader, got %+v", row, row.want, c)
		}
	}
}

func TestWithoutAnyStatusReportTheTimeWithoutALeaderIsUnknown(t *testing.T) {
	r, ops := lively()
	r.Observed.Leaderless[0].To = 40 * time.Second
	r.Observed.Samples, r.Observed.Failed = 100, 100
	if c := availabilityOf(record.Bounds{}.Or(3, harness.Pace{}), r, []int{1}, ops); c.Verdict != verdict.Unknown || !strings.Contains(c.Reason, "no node ever reported its status") {
		t.Errorf("each request for a status failed, so want UNKNOWN, got %+v", c)
	}
	r.Observed.Failed = 99
	silence(r, ops)
	if c := availabilityOf(record.Bounds{}.Or(3, harness.Pace{}), r, []int{1}, ops); c.Verdict != verdict.Fail {
		t.Errorf("a node reported its status, and no node led for 30 s, so want FAIL, got %+v", c)
	}
}

// A node that receives no messages can depose one leader after another. Each new leader serves clients at once, so only the
// number of terms shows the problem.
func TestTooManyElectionsDuringAFaultThatNeedsNoneAreAFailure(t *testing.T) {
	sec := time.Second
	for _, row := range []struct {
		name  string
		fault string
		terms int
		spoil func(*fault.Record)
		other fault.Record
		want  verdict.Verdict
		most  int
	}{
		{name: "no new term", fault: "bridge n3", want: verdict.Pass},
		{name: "as many new terms as the bound allows", fault: "bridge n3", terms: 5, want: verdict.Pass, most: 5},
		{name: "one new term more than the bound", fault: "bridge n3", terms: 6, want: verdict.Fail, most: 6},
		{name: "a follower that receives no messages", fault: "one-way n3 direction=in", terms: 6, want: verdict.Fail, most: 6},
		{name: "the leader itself was cut off", fault: "one-way n1", terms: 6, want: verdict.Pass},
		{name: "only the bridge node reaches other nodes, so no majority is left", fault: "bridge n3 parts=9", terms: 6, want: verdict.Pass},
		{name: "all links lose packets, so the leader may lose its majority", fault: "loss all", terms: 6, want: verdict.Pass},
		{name: "a killed follower", fault: "crash n3", terms: 20, want: verdict.Fail, most: 20},
		{name: "a follower whose disk hangs", fault: "disk-hang n3", terms: 20, want: verdict.Fail, most: 20},
		{name: "a follower with a slow disk", fault: "disk-slow n3", terms: 20, want: verdict.Fail, most: 20},
		{name: "a follower with little CPU time", fault: "cpu n3", terms: 20, want: verdict.Fail, most: 20},
		{name: "a follower that clients cannot reach", fault: "client-cut n3", terms: 20, want: verdict.Fail, most: 20},
		{name: "a follower with slow links", fault: "delay n3", terms: 20, want: verdict.Fail, most: 20},
		{name: "a leader with a slow disk", fault: "disk-slow n1", terms: 20, want: verdict.Pass},
		{name: "a leader that clients cannot reach", fault: "client-cut n1", terms: 20, want: verdict.Pass},
		{name: "a follower whose timers fire too early", fault: "clock-rate n3 rate=8", terms: 20, want: verdict.Pass},
		{name: "a follower that is removed", fault: "remove n3", terms: 20, want: verdict.Pass},
		{name: "the fault has no evidence", fault: "bridge n3", terms: 6, spoil: func(w *fault.Record) { w.Evidence.Outcome = fault.Indeterminate }, want: verdict.Pass},
		{name: "a second fault overlaps the first", fault: "bridge n3", terms: 6, other: fault.Record{Number: 2, From: 29 * sec, To: 31 * sec}, want: verdict.Pass},
		{name: "a second fault begins when the first ends", fault: "bridge n3", terms: 6, other: fault.Record{Number: 2, From: 30 * sec, To: 31 * sec}, want: verdict.Fail, most: 6},
	} {
		r, ops := lively()
		f, err := fault.ParseFault(row.fault)
		if err != nil {
			t.Fatal(err)
		}
		w := fault.Record{Number: 1, Fault: f, Nodes: []string{strings.Fields(row.fault)[1]}, Leader: "n1", Term: 2, From: 10 * sec, To: 30 * sec,
			Evidence: fault.Evidence{Outcome: fault.Verified}}
		if f.Target == fault.All {
			w.Nodes = five
		}
		w.SetEffects(five, fault.Effect{})
		if row.spoil != nil {
			row.spoil(&w)
		}
		r.Faults, r.Observed.Leaderless = []fault.Record{w}, nil
		if row.other.Number != 0 {
			row.other.Fault, row.other.Evidence.Outcome = f, fault.Indeterminate
			r.Faults = append(r.Faults, row.other)
		}
		r.Observed.Terms = []monitoring.Term{{At: 0, Term: 1}, {At: 1, Term: 2}}
		for i := range row.terms {
			r.Observed.Terms = append(r.Observed.Terms, monitoring.Term{At: 11*sec + time.Duration(i)*sec, Term: uint64(3 + i)})
		}
		r.Observed.Terms = append(r.Observed.Terms, monitoring.Term{At: 31 * sec, Term: 99}) // after the fault
		c := availabilityOf(record.Bounds{}.Or(5, harness.Pace{}), r, []int{1}, ops)
		if c.Verdict != row.want || (row.most > 0) != strings.Contains(c.Looked, humanize.Count(row.most, "new term")+" during fault #1") || (c.Verdict == verdict.Fail) != strings.Contains(c.Reason, "although the leader n1 could reach a majority") {
			t.Errorf("%s: the availability check returned %+v; want %s, and %d new terms during the fault", row.name, c, row.want, row.most)
		}
	}
}

// The leader can be a node that the lab does not know, for example because --nodes does not list it.
func TestATimeWithoutALeaderIsNoFailureWhileClientsAreServed(t *testing.T) {
	r, ops := lively()
	for i := range ops {
		ops[i].Kind = []linearizability.Kind{linearizability.Get, linearizability.Put}[i%2]
	}
	r.Observed.Leaderless[0].To = 44 * time.Second
	if c := availabilityOf(record.Bounds{}.Or(3, harness.Pace{}), r, []int{1}, ops); c.Verdict != verdict.Pass || !strings.Contains(c.Looked, "the nodes reported no leader for 34s, but clients were served") {
		t.Errorf("reads and writes succeeded all the time, so want PASS, got %+v", c)
	}
	for i := 10; i < 44; i++ {
		if ops[i].Kind == linearizability.Put {
			ops[i].Outcome = linearizability.Unknown
		}
	}
	if c := availabilityOf(record.Bounds{}.Or(3, harness.Pace{}), r, []int{1}, ops); c.Verdict != verdict.Fail || !strings.Contains(c.Reason, "no leader for 33s") {
		t.Errorf("only reads succeeded, which some stores execute without a leader, so want FAIL, got %+v", c)
	}
}

func TestAClientDoesNotWaitWhileTheWorkloadHasNoOperationForIt(t *testing.T) {
	for name, idleUntil := range map[string]int{"between two operations": 40, "until the end": 45} {
		r, ops := lively()
		ops[11].Outcome = linearizability.Unknown
		for i := 12; i < idleUntil; i++ {
			ops[i].Client = 2
		}
		if c := availabilityOf(record.Bounds{}.Or(3, harness.Pace{}), r, []int{1}, ops); c.Verdict != verdict.Pass {
			t.Errorf("the client is idle %s: want PASS, got %+v", name, c)
		}
	}
}

func TestAClientThatIsRefusedAtOnceWaitsDuringItsUsualPauses(t *testing.T) {
	r, ops := lively()
	r.Interval = 5 * time.Second
	for i := 11; i < 45; i++ {
		if ops[i].Outcome = linearizability.Failed; i%5 != 0 {
			ops[i].Client = 2
		}
	}
	if c := availabilityOf(record.Bounds{}.Or(3, harness.Pace{}), r, []int{1}, ops); c.Verdict != verdict.Fail {
		t.Errorf("the client is refused every 5 s for 34 s: want FAIL, got %+v", c)
	}
}

func TestAnOpenStreamDoesNotShowThatTheStoreServes(t *testing.T) {
	for failover, want := range map[bool]verdict.Verdict{true: verdict.Fail, false: verdict.Pass} {
		r, ops := lively()
		r.NoMonitor, r.HasFailover = "hidden", failover
		for i := 10; i < 30; i++ { // during the fault, each change fails, and each watch returns no message
			watch := ops[i]
			watch.Kind, watch.Call, watch.Return = "watch", watch.Call+2, watch.Return+2
			ops = append(ops, watch)
			ops[i].Kind, ops[i].Outcome = "change", linearizability.Failed
		}
		r.Faults[0].Fault.Target, r.Faults[0].Nodes, r.Faults[0].Quorum = fault.One, []string{"n1"}, true
		if got := availabilityOf(record.Bounds{}.Or(3, harness.Pace{}), r, []int{1}, ops); got.Verdict != want {
			t.Errorf("with failover=%v: got %+v, want %s", failover, got, want)
		}
	}
}

func TestPutsThatFailAfterTheLastFaultCountOnlyIfTheyOnceWorkedAndTriedAllNodes(t *testing.T) {
	for _, c := range []struct {
		name       string
		okAt, step int // in seconds; the fault ends at 30, and the load at 45
		want       verdict.Verdict
	}{
		{"refused since the heal", 5, 1, verdict.Fail},
		{"never worked", -1, 1, verdict.Pass},
		{"worked again", 40, 1, verdict.Pass},
		{"too few tries", 5, 7, verdict.Pass},
	} {
		r, ops := lively()
		r.Nodes = five[:3]
		for at := range 45 {
			op := linearizability.Operation{Client: 1, Node: five[at%3], Kind: linearizability.Put, Call: time.Duration(at)*time.Second + 3, Return: time.Duration(at)*time.Second + 4}
			if op.Outcome = linearizability.Failed; at == c.okAt {
				op.Outcome = linearizability.OK
			} else if at < 30 || (at-30)%c.step != 0 {
				continue
			}
			ops = append(ops, op)
		}
		if got := availabilityOf(record.Bounds{Leader: 10 * time.Second, Client: 12 * time.Second}, r, []int{1}, ops); got.Verdict != c.want {
			t.Errorf("%s: want %s, got %+v", c.name, c.want, got)
		}
	}
}

func TestASetThatTakesNoElementAfterTheLastFaultIsNotAvailable(t *testing.T) {
	r, ops := lively()
	for at := 29 * time.Second; at < 45*time.Second; at += time.Second {
		op := linearizability.Operation{Client: 1, Kind: "add", Call: at + 3, Return: at + 4}
		op.Outcome = linearizability.Failed
		if at < 30*time.Second {
			op.Outcome = linearizability.OK
		}
		ops = append(ops, op)
	}
	if got := availabilityOf(record.Bounds{Leader: 10 * time.Second, Client: 12 * time.Second}, r, []int{1}, ops); got.Verdict != verdict.Fail {
		t.Errorf("want FAIL, got %+v", got)
	}
}
