package judge

import (
	"slices"
	"strings"
	"testing"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/judge/duty"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/schedule"
	"raftlab/harness"
	"raftlab/harness/workload"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/monitoring"
	"raftlab/internal/testenv"
	"raftlab/linearizability"
)

// kinds lists the functions that the clients in these tests call, such as get and put.
var kinds = harness.Kinds(nil)

// coverageOf returns the result of the coverage check for a run of the workload `registers`.
func coverageOf(functions []linearizability.Kind, planned []string, faults []fault.Record, ops []linearizability.Operation, elections []monitoring.Election) verdict.Check {
	j := &trial{Record: record.Record{Summary: record.Summary{Faults: faults}, Workload: workload.Registers, Functions: functions, Planned: planned,
		History: linearizability.History{Operations: ops}, Observed: monitoring.Observed{Elections: elections}}}
	return coverageIn(j.Record)
}

var five = []string{"n1", "n2", "n3", "n4", "n5"}

func become(f *fault.Record, k fault.Kind, target fault.Target, nodes ...string) {
	f.Fault, f.Nodes = fault.Fault{Kind: k, Target: target}, nodes
	f.SetEffects(five, fault.Effect{})
}

// honest returns the records of a run that passes the coverage check. The faults isolate the leader and pause a follower, and
// operations succeed during both.
func honest() ([]fault.Record, []linearizability.Operation, []monitoring.Election) {
	installed := fault.Evidence{Outcome: fault.Verified}
	faults := []fault.Record{
		{Number: 1, Fault: fault.Fault{Kind: fault.Partition, Target: fault.Leader}, Nodes: []string{"n1"}, Leader: "n1", Term: 1,
			From: 10 * time.Second, To: 20 * time.Second, Evidence: installed},
		{Number: 2, Fault: fault.Fault{Kind: fault.Pause, Target: fault.Follower}, Nodes: []string{"n3"}, Leader: "n2", Term: 2,
			From: 30 * time.Second, To: 40 * time.Second, Evidence: installed},
	}
	for i := range faults {
		faults[i].SetEffects(five, fault.Effect{})
	}
	var ops []linearizability.Operation
	for _, from := range []time.Duration{15, 35} {
		for _, kind := range kinds {
			op := linearizability.Operation{Kind: kind, Node: "n1", Call: from * time.Second, Return: from*time.Second + time.Millisecond}
			op.Outcome = linearizability.OK
			ops = append(ops, op)
		}
	}
	return faults, ops, []monitoring.Election{{At: time.Second, Term: 1, Node: "n1"}, {At: 11 * time.Second, Term: 2, Node: "n2"}}
}

func TestARunWithOperationsDuringAllFaultsPassesTheCoverageCheck(t *testing.T) {
	faults, ops, elections := honest()
	if c := coverageOf(kinds, planned(t)[:2], faults, ops, elections); c.Verdict != verdict.Pass {
		t.Errorf("clients were served during both faults, so want PASS, got %+v", c)
	}
	if c := provenOf(faults); c.Verdict != verdict.Pass {
		t.Errorf("both faults have evidence, so want PASS, got %+v", c)
	}
}

func TestARunWithoutFaultsNeedsOnlySuccessfulOperations(t *testing.T) {
	_, ops, _ := honest()
	if c := coverageOf(kinds, nil, nil, ops, nil); c.Verdict != verdict.Pass || !strings.Contains(c.Looked, "the schedule has no faults") {
		t.Errorf("clients were served in a run without faults, so want PASS, got %+v", c)
	}
	if c := coverageOf(kinds, nil, nil, ops[:1], nil); c.Verdict != verdict.Unknown || !strings.Contains(c.Reason, "no successful put") {
		t.Errorf("no put succeeded in a run without faults, so want UNKNOWN, got %+v", c)
	}
}

func TestTheCoverageCheckNamesTheEvidenceThatARunLacks(t *testing.T) {
	type run struct {
		faults    []fault.Record
		ops       []linearizability.Operation
		elections []monitoring.Election
	}
	for _, c := range []struct {
		name  string
		plant func(*run)
		want  string
	}{
		{"nothing happened", func(r *run) { *r = run{} }, "no fault was injected"},
		{"the last fault was not injected", func(r *run) { r.faults = r.faults[:1] }, "fault #2 (at 30s pause follower for 10s) was never injected"},
		{"no operation succeeded", func(r *run) { r.ops = nil }, "no successful get, put, delete, cas during fault #1 (partition leader)"},
		{"every write failed during the second fault", func(r *run) {
			r.ops = slices.DeleteFunc(r.ops, func(op linearizability.Operation) bool {
				return op.Call > 30*time.Second && op.Kind != linearizability.Get
			})
		}, "no successful put, delete, cas during fault #2 (pause follower)"},
		{"only unknown answers", func(r *run) {
			for i := range r.ops {
				r.ops[i].Outcome = linearizability.Unknown
			}
		}, "no successful get"},
		{"each cas of the run failed", func(r *run) {
			for i := range r.ops {
				if r.ops[i].Kind == linearizability.CAS {
					r.ops[i].Result = linearizability.Result{Outcome: linearizability.Failed, Error: "501 Not Implemented"}
				}
			}
		}, "no cas succeeded in the whole run; most frequent error: 501 Not Implemented"},
		{"all operations returned after the second fault", func(r *run) {
			for i := range r.ops {
				r.ops[i].Return = 50 * time.Second
			}
		}, "no successful get"},
		{"the leader is not known", func(r *run) { r.faults[0].Leader = "" }, "the faults that target it never hit n2, n3, n4, n5"},
		{"no election", func(r *run) { r.elections = r.elections[:1] }, "no election during fault #1"},
		{"the second election has the same term as the first", func(r *run) { r.elections[1].Term = 1 }, "no election during fault #1"},
		{"the new leader was elected after the heal", func(r *run) { r.elections[1].At = 21 * time.Second }, "no election during fault #1"},
	} {
		t.Run(c.name, func(t *testing.T) {
			var r run
			r.faults, r.ops, r.elections = honest()
			c.plant(&r)
			got := coverageOf(kinds, planned(t)[:2], r.faults, r.ops, r.elections)
			if got.Verdict != verdict.Unknown || !strings.Contains(got.Reason, c.want) {
				t.Errorf("got %s %q; want UNKNOWN with %q", got.Verdict, got.Reason, c.want)
			}
		})
	}
}

// Without a majority no store can serve clients, so these faults are exempt. The coverage check must list the exempt faults.
func TestAFaultThatLeavesNoMajorityIsExemptFromTheCoverageCheck(t *testing.T) {
	faults, ops, elections := honest()
	become(&faults[1], fault.Pause, fault.All, five...)
	ops = ops[:len(kinds)] // no operations during the second fault
	c := coverageOf(kinds, planned(t)[:2], faults, ops, elections)
	if c.Verdict != verdict.Pass || !strings.HasPrefix(c.Looked, "1 of 2 faults, with 4 successful operations and 1 of the run's") ||
		!strings.HasSuffix(c.Looked, "; exempt because there was no quorum: #2 (pause all)") {
		t.Errorf("the second fault is exempt, so want PASS and a note about the exemption, got %+v", c)
	}
}

// If `pause all` is the only fault, no operation can succeed during it, so operations must succeed before and after it.
func TestIfAllFaultsAreExemptOperationsMustSucceedBeforeAndAfterThem(t *testing.T) {
	faults, _, _ := honest()
	faults = faults[:1] // only the fault from 10 s to 20 s
	become(&faults[0], fault.Pause, fault.All, five...)
	at := func(phase string, calls ...time.Duration) (ops []linearizability.Operation) {
		for _, call := range calls {
			for _, kind := range kinds {
				op := linearizability.Operation{Kind: kind, Phase: phase, Call: call * time.Second, Return: call*time.Second + 1}
				op.Outcome = linearizability.OK
				ops = append(ops, op)
			}
		}
		return ops
	}
	for name, c := range map[string]struct {
		ops  []linearizability.Operation
		want string // empty: PASS
	}{
		"operations before and after the fault": {at("", 5, 25), ""},
		"no operation after the fault":          {at("", 5), "no successful get, put, delete, cas after the last fault"},
		"no operation before the fault":         {at("", 25), "no successful get, put, delete, cas before the first fault"},
		"operations only during the fault":      {at("", 15), "before the first fault"},
		"only final reads after the fault":      {append(at("", 5), at(harness.FinalReads, 25)...), "after the last fault"},
	} {
		got := coverageOf(kinds, planned(t)[:1], faults, c.ops, nil)
		if want := map[bool]verdict.Verdict{true: verdict.Pass, false: verdict.Unknown}[c.want == ""]; got.Verdict != want || !strings.Contains(got.Reason, c.want) {
			t.Errorf("%s: the coverage check returned %+v, want %s with %q", name, got, want, c.want)
		}
		if c.want == "" && !strings.HasSuffix(got.Looked, "#1 (pause all); 4 successful operations before the faults and 4 after them") {
			t.Errorf("%s: the check must count 4 successful operations before and 4 after the fault, got %s", name, got.Looked)
		}
	}
}

// Each of two faults leaves a majority of the five nodes, but both together may leave none. The coverage check exempts a fault if
// a majority was available for only a short part of it.
func TestFaultsThatTogetherLeaveNoMajorityAreExemptFromTheCoverageCheck(t *testing.T) {
	for name, c := range map[string]struct {
		from, to int // start and end of the second fault, in seconds; the first fault pauses n1 from 10 s to 20 s
		nodes    string
		exempt   string
	}{
		"each fault stops one node":                                  {12, 18, "n2", ""},
		"the faults do not overlap":                                  {30, 40, "n2 n3", ""},
		"three of five nodes are stopped for 5 s":                    {13, 18, "n2 n3", "#2 (kill n2,n3)"}, // during the first 3 s of fault #1, a majority is available, so it is not exempt
		"three of five nodes are stopped almost all the time":        {11, 19, "n2 n3", "#1 (pause n1), #2 (kill n2,n3)"},
		"both faults stop n1":                                        {11, 19, "n1", ""},
		"the second fault begins before the first and ends after it": {9, 24, "n2 n3", "#1 (pause n1)"},
	} {
		faults, _, _ := honest()
		become(&faults[0], fault.Pause, "n1", "n1")
		become(&faults[1], fault.Crash, fault.Target(strings.ReplaceAll(c.nodes, " ", ",")), strings.Fields(c.nodes)...)
		faults[1].From, faults[1].To = time.Duration(c.from)*time.Second, time.Duration(c.to)*time.Second
		check := coverageOf(kinds, planned(t)[:2], faults, nil, nil)
		_, exempt, _ := strings.Cut(check.Looked, "there was no quorum: ")
		if exempt, _, _ = strings.Cut(exempt, ";"); exempt != c.exempt {
			t.Errorf("%s: exempt is %q, want %q", name, exempt, c.exempt)
		}
	}
}

func TestTwoFaultsCanTogetherTakeTheMajorityFromTheLeader(t *testing.T) {
	w := fault.Record{Leader: "n1", Fault: fault.Fault{Kind: fault.Partition, Target: "n2"}, Nodes: []string{"n2"}}
	w.SetEffects(five, fault.Effect{Down: []string{"n3"}})
	if w.HitLeader || !w.Quorum {
		t.Errorf("the leader n1 still reaches n4 and n5, so it keeps its majority: %+v", w)
	}
	w.SetEffects(five, fault.Effect{Down: []string{"n3", "n4"}})
	if !w.HitLeader || w.Quorum {
		t.Errorf("the leader n1 reaches only n5, so it has lost its majority: %+v", w)
	}
}

// A fault can list a node that was replaced later. This node is no member any more, so it does not reduce the majority.
func TestFaultsAtARemovedNodeDoNotAffectTheMajority(t *testing.T) {
	members := []string{"n2", "n3", "n4", "n5", "n6"} // n6 has replaced n1
	both := fault.Effect{Down: []string{"n1", "n7", "n8"}}.And(fault.Effect{Cut: []control.Link{{From: "n2", To: "n5"}, {From: "n2", To: "n6"}, {From: "n3", To: "n5"}, {From: "n3", To: "n6"}}})
	if !both.Quorum(members) || both.Loses("n4", members) {
		t.Errorf("n4 can reach a majority and lead, but the effect says that it cannot: %+v", both)
	}
	if !both.Loses("n1", members) {
		t.Error("n1 is not a member any more, but is reported as able to lead")
	}
}

// In the first three cases, the leader has no majority while two faults overlap. After a short overlap, the check must not expect
// an election, because no node had time to win one.
func TestAnElectionIsExpectedOnlyIfTheLeaderWasLostForLongEnough(t *testing.T) {
	sec := time.Second
	for name, c := range map[string]struct {
		// The leader is n1. The first fault stops n3 and n4 from `inForce` to `to`. The second fault isolates one node from 12 s to
		// `end`.
		nodes                  string
		from, inForce, to, end time.Duration
		owed                   bool
	}{
		"the followers stay down":                  {"n2", 9 * sec, 10 * sec, 20 * sec, 16 * sec, true},
		"the followers are back after a second":    {"n2", 9 * sec, 10 * sec, 13 * sec, 16 * sec, false},
		"the followers are down for only a second": {"n2", 9 * sec, 15 * sec, 20 * sec, 16 * sec, false},
		"the leader is isolated":                   {"n1", 9 * sec, 10 * sec, 13 * sec, 16 * sec, true},
		"the leader is isolated for a second":      {"n1", 9 * sec, 10 * sec, 11 * sec, 13 * sec, true},
	} {
		installed := fault.Evidence{Outcome: fault.Verified}
		first := fault.Record{Number: 1, Fault: fault.Fault{Kind: fault.Crash}, Nodes: []string{"n3", "n4"}, From: c.from, InForce: c.inForce, To: c.to, Evidence: installed}
		first.SetEffects(five, fault.Effect{})
		second := fault.Record{Number: 2, Fault: fault.Fault{Kind: fault.Partition}, Nodes: []string{c.nodes}, Leader: "n1", Term: 3, From: 12 * sec, InForce: 12 * sec, To: c.end, Evidence: installed}
		second.SetEffects(five, first.Effect)
		if got := duty.ExpectsElection(second, duty.StatesIn(duty.InForce, []fault.Record{first, second})); got != c.owed {
			t.Errorf("%s: expectsElection returned %v, want %v", name, got, c.owed)
		}
	}
}

func TestTheCoverageCheckDoesNotCountASkippedFault(t *testing.T) {
	faults, ops, elections := honest()
	faults[1].Evidence = fault.Evidence{Outcome: fault.Skipped, Says: "no member leads"}
	if c := coverageOf(kinds, planned(t)[:2], faults, ops, elections); !strings.HasPrefix(c.Looked, "1 fault, with 4 successful operations") {
		t.Errorf("the check must count only the fault that was not skipped, got %+v", c)
	}
	if c := provenOf(faults); c.Looked != "probes before, during and after 1 fault, 1 skipped" || c.Verdict != verdict.Unknown {
		t.Errorf("a fault was skipped, so want UNKNOWN, got %+v", c)
	}
}

// An injection can take seconds. An election during the injection counts, but a successful operation counts only if it begins
// after the injection is complete.
func TestElectionsCountDuringAFaultInjectionButOperationsOnlyAfterIt(t *testing.T) {
	faults, ops, elections := honest()
	faults[0].InForce = 12 * time.Second // n2 was elected at 11 s, during the injection
	if c := coverageOf(kinds, planned(t)[:2], faults, ops, elections); c.Verdict != verdict.Pass {
		t.Errorf("an election during the injection counts, so want PASS, got %+v", c)
	}
	faults[0].InForce = 16 * time.Second // all operations succeeded at 15 s, before the injection was complete
	if c := coverageOf(kinds, planned(t)[:2], faults, ops, elections); c.Verdict != verdict.Unknown || !strings.Contains(c.Reason, "no successful get") {
		t.Errorf("no operation succeeded after the injection, so want UNKNOWN, got %+v", c)
	}
}

func TestPartitionedNodesCanBeTheMajority(t *testing.T) {
	for _, c := range []struct {
		kind        fault.Kind
		nodes       string
		hit, quorum bool // whether the leader n1 lost its majority, and whether any majority of the five nodes is left
	}{
		{fault.Partition, "n1", true, true}, {fault.Partition, "n1 n2", true, true}, {fault.Partition, "n2 n3", false, true},
		{fault.Partition, "n1 n2 n3", false, true}, {fault.Partition, "n2 n3 n4", true, true},
		{fault.Pause, "n1 n2", true, true}, {fault.Pause, "n1 n2 n3", true, false}, {fault.Crash, "n2 n3 n4", true, false},
		{fault.OneWay, "n1", true, true}, {fault.OneWay, "n2", false, true}, {fault.Bridge, "n1", false, true}, {fault.Bridge, "n3", false, true},
		{fault.Ring, "n1 n2 n3 n4 n5", false, true},
	} {
		w := fault.Record{Leader: "n1"}
		become(&w, c.kind, "", strings.Fields(c.nodes)...)
		if w.HitLeader != c.hit || w.Quorum != c.quorum {
			t.Errorf("%s %s: the leader lost its majority: %v, want %v; a majority is left: %v, want %v", c.kind, c.nodes, w.HitLeader, c.hit, w.Quorum, c.quorum)
		}
	}
}

// A fault that was not injected tests nothing, so the run must not pass.
func TestAFaultWithoutEvidenceMakesTheRunUnknown(t *testing.T) {
	for outcome, says := range map[fault.Outcome]string{fault.Skipped: "no member leads", fault.Indeterminate: "the rules around n1 dropped nothing"} {
		faults, _, _ := honest()
		faults[0].Evidence = fault.Evidence{Outcome: outcome, Says: says}
		c := provenOf(faults)
		if c.Verdict != verdict.Unknown || !strings.Contains(c.Reason, "fault #1 (partition leader) "+outcome.Word()+": "+says) {
			t.Errorf("a fault with the outcome %s has no evidence, so want UNKNOWN, got %+v", outcome, c)
		}
	}
	if c := provenOf(nil); c.Verdict != verdict.Unknown {
		t.Errorf("for a run without faults, faultsProven returned %+v, want UNKNOWN", c)
	}
}

func planned(t *testing.T) (texts []string) {
	t.Helper()
	s, err := schedule.ParseSchedule(strings.NewReader("seed 1\nat 10s partition leader for 10s\nat 30s pause follower for 10s\nend 60s\n"))
	if err != nil {
		t.Fatal(err)
	}
	for _, event := range s.Events {
		texts = append(texts, event.String())
	}
	return texts
}

// If clients complete hundreds of operations while no fault is in force, but only one of each kind during a fault, the verdict must
// be UNKNOWN.
func TestTooFewSuccessesDuringAFaultMakeTheRunUnknown(t *testing.T) {
	for _, c := range []struct {
		name    string
		each    time.Duration // time between successful operations while no fault is in force
		overlap bool
		want    verdict.Verdict
	}{
		{"one operation in 2 s without a fault", 2 * time.Second, false, verdict.Pass},
		{"100 operations per second without a fault", 10 * time.Millisecond, false, verdict.Unknown},
		{"100 operations per second, but the faults overlap, so the rate is not checked", 10 * time.Millisecond, true, verdict.Pass},
	} {
		faults, ops, elections := honest()
		for at := time.Second; at < 50*time.Second; at += c.each {
			if during := faults[0].From <= at && at <= faults[0].To || faults[1].From <= at && at <= faults[1].To; !during {
				op := linearizability.Operation{Kind: linearizability.Get, Node: "n2", Call: at, Return: at + time.Millisecond}
				op.Outcome = linearizability.OK
				ops = append(ops, op)
			}
		}
		if c.overlap {
			faults[1].From = faults[0].To - time.Second
			faults[0].From -= time.Millisecond
		}
		got := coverageOf(kinds, planned(t)[:2], faults, ops, elections)
		if got.Verdict != c.want || c.want == verdict.Unknown && !strings.Contains(got.Reason, "only 4 successful operations in 10s, less than 1/50 of the fault-free rate, during fault #1") {
			t.Errorf("%s: the coverage check returned %+v, want %s", c.name, got, c.want)
		}
	}
}

// A test of two hours can contain a thousand faults. The check once needed more than half an hour for such a run.
func TestTheCoverageCheckOfALongRunTakesSeconds(t *testing.T) {
	testenv.Long(t)
	var faults []fault.Record
	var ops []linearizability.Operation
	for i := range 1000 {
		w := fault.Record{Number: i + 1, Leader: "n1", Term: uint64(i + 1), From: time.Duration(10*i) * time.Second, Evidence: fault.Evidence{Outcome: fault.Verified}}
		w.To = w.From + 5*time.Second
		become(&w, fault.Pause, fault.Follower, "n3")
		faults = append(faults, w)
		for n := range 100 {
			at := w.From + time.Duration(n)*100*time.Millisecond
			op := linearizability.Operation{Kind: kinds[n%len(kinds)], Node: "n1", Call: at, Return: at + time.Millisecond}
			op.Outcome = linearizability.OK
			ops = append(ops, op)
		}
	}
	began := time.Now()
	if c := coverageOf(kinds, nil, faults, ops, nil); c.Verdict != verdict.Pass || !strings.HasPrefix(c.Looked, "1,000 faults, with 50,000 successful operations") {
		t.Errorf("half of the operations succeeded during the faults, so want PASS, got %+v", c)
	}
	if took := time.Since(began); took > time.Minute {
		t.Errorf("the coverage check took %v for 1,000 faults and 100,000 operations, want seconds", took)
	}
}

func TestAFaultWithoutAnySuccessIsReportedOnceWithAHint(t *testing.T) {
	faults, ops, elections := honest()
	ops = slices.DeleteFunc(ops, func(op linearizability.Operation) bool { return op.Return >= faults[1].From })
	for at := time.Duration(0); at < faults[0].From-time.Second; at += 10 * time.Millisecond {
		op := linearizability.Operation{Kind: linearizability.Get, Node: "n2", Call: at, Return: at + time.Millisecond}
		op.Outcome = linearizability.OK
		ops = append(ops, op)
	}
	if c := coverageOf(kinds, planned(t)[:2], faults, ops, elections); strings.Contains(c.Reason, "no-failover") {
		t.Errorf("the store has replaced its leader, but the reason is %q", c.Reason)
	}

	_, reason, _ := strings.Cut(coverageOf(kinds, planned(t)[:2], faults, ops, elections[1:2]).Reason, "during fault #1 (partition leader); ")
	if want := "no successful get, put, delete, cas during fault #2 (pause follower); if the system has a fixed leader, use --no-failover (in Go, Pace: harness.Pace{NoFailover: true})"; reason != want {
		t.Errorf("the reason for fault #2 is %q, want %q", reason, want)
	}
}

func TestClientsThatCannotReachTheLeaderNeedNoAnswers(t *testing.T) {
	for node, want := range map[string]verdict.Verdict{"n2": verdict.Pass, "n3": verdict.Unknown} {
		faults, ops, elections := honest()
		become(&faults[1], fault.ClientCut, fault.Target(node), node)
		if c := coverageOf(kinds, nil, faults, ops[:len(kinds)], elections); c.Verdict != want {
			t.Errorf("n2 leads, and no client is served while they are cut off from %s: want %s, got %+v", node, want, c)
		}
	}
}

func TestCoverageDoesNotRecommendASettingThatIsAlreadyOn(t *testing.T) {
	faults, _, _ := honest()
	j := &trial{Record: record.Record{Summary: record.Summary{Faults: faults}, Functions: kinds, NoFailover: true}}
	if c := coverageIn(j.Record); c.Verdict != verdict.Unknown || strings.Contains(c.Reason, "--no-failover") {
		t.Errorf("want UNKNOWN without the advice --no-failover, got %+v", c)
	}
}

func TestCoverageDoesNotCountElectionsThatItCannotSee(t *testing.T) {
	j := &trial{Record: record.Record{NoMonitor: "no Inspect", Summary: record.Summary{Faults: []fault.Record{{Fault: fault.Fault{Kind: fault.Pause}}}}}}
	if c := coverageIn(j.Record); !strings.Contains(c.Looked, "elections are unknown") {
		t.Errorf("the check says %q", c.Looked)
	}
}

func TestTheCoverageCheckDoesNotCallAChainLeaderless(t *testing.T) {
	faults, ops, elections := honest()
	become(&faults[1], fault.Chain, fault.All, five...)

	c := coverageOf(kinds, planned(t)[:2], faults, ops, elections)
	if c.Verdict != verdict.Pass || !strings.HasPrefix(c.Looked, "2 faults, with 8 successful operations") || strings.Contains(c.Looked, "exempt") {
		t.Errorf("got %+v", c)
	}
}
