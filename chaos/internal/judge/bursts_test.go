package judge

import (
	"strings"
	"testing"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/record"
	"raftlab/harness"
)

// outage returns the availability of a run without a leader from 10 s to `until`. From 10 s to 30 s, a fault of this kind begins each
// second, and lasts 900 ms.
func outage(kind fault.Kind, unsettled bool, until time.Duration) verdict.Check {
	r, ops := lively()
	r.Faults, r.Observed.Leaderless[0].To = nil, until
	for n := range 20 {
		from := time.Duration(10+n) * time.Second
		f := fault.Record{Number: n + 1, From: from, To: from + 900*time.Millisecond, Unsettled: unsettled, Evidence: fault.Evidence{Outcome: fault.Verified}}
		become(&f, kind, fault.One, five[n%5])
		r.Faults = append(r.Faults, f)
	}
	silence(r, ops)
	return availabilityOf(record.Bounds{}.Or(5, harness.Pace{}), r, []int{1}, ops)
}

func TestAStoreIsBlamedOnlyForWaitsInWhichItHadTimeAndWork(t *testing.T) {
	for _, c := range []struct {
		name      string
		kind      fault.Kind
		unsettled bool
		until     time.Duration
		want      verdict.Verdict
	}{
		{"no leader during a burst", fault.Crash, true, 31 * time.Second, verdict.Pass},
		{"no leader for long after a burst", fault.Crash, true, 42 * time.Second, verdict.Fail},
		{"no leader, although the nodes had recovered before each fault", fault.Crash, false, 31 * time.Second, verdict.Fail},
		{"no leader during a burst of harmless faults", fault.Duplicate, true, 31 * time.Second, verdict.Fail},
		{"no leader while the clients are idle", fault.Idle, false, 31 * time.Second, verdict.Pass},
		{"no leader for long after the clients were idle", fault.Idle, false, 42 * time.Second, verdict.Fail},
	} {
		if got := outage(c.kind, c.unsettled, c.until); got.Verdict != c.want {
			t.Errorf("%s: got %+v, want %s", c.name, got, c.want)
		}
	}
}

func TestTheCheckSaysThatABurstOfFaultsHasExcusedAWait(t *testing.T) {
	got := outage(fault.Crash, true, 31*time.Second)
	if !strings.Contains(got.Looked, "the timer restarted at 19 faults") {
		t.Errorf("got %+v", got)
	}
}

func TestCoverageExpectsServiceUnlessTheScheduleLeftNoChance(t *testing.T) {
	beside := func(kind fault.Kind) func([]fault.Record) []fault.Record {
		return func(faults []fault.Record) []fault.Record {
			other := faults[1]
			other.Number, other.From, other.To = 3, 29*time.Second, 45*time.Second
			become(&other, kind, fault.All, five...)
			return append(faults, other)
		}
	}
	for name, c := range map[string]struct {
		change func([]fault.Record) []fault.Record
		want   verdict.Verdict
	}{
		"the fault is alone":       {func(f []fault.Record) []fault.Record { return f }, verdict.Unknown},
		"the fault is brief":       {func(f []fault.Record) []fault.Record { f[1].Brief = true; return f }, verdict.Pass},
		"the clients are idle":     {beside(fault.Idle), verdict.Pass},
		"the links have a latency": {beside(fault.Delay), verdict.Unknown},
	} {
		faults, ops, elections := honest()
		if got := coverageOf(kinds, nil, c.change(faults), ops[:len(kinds)], elections); got.Verdict != c.want {
			t.Errorf("no operation succeeds during the second fault, and %s: got %+v, want %s", name, got, c.want)
		}
	}
}

func TestFaultsThatMetNoTrafficProveNothingAlone(t *testing.T) {
	with := func(kind fault.Kind, o fault.Outcome) []fault.Record {
		return []fault.Record{{Number: 1, Evidence: fault.Evidence{Outcome: fault.Unmet}},
			{Number: 2, Fault: fault.Fault{Kind: kind}, Nodes: five, Evidence: fault.Evidence{Outcome: o}}}
	}
	if c := provenOf(with(fault.Crash, fault.Verified)); c.Verdict != verdict.Pass {
		t.Errorf("another fault took effect, so want PASS, got %+v", c)
	}
	for _, faults := range [][]fault.Record{with(fault.Crash, fault.Unmet), with(fault.Crash, fault.Indeterminate), with(fault.Idle, fault.Verified)} {
		if c := provenOf(faults); c.Verdict != verdict.Unknown {
			t.Errorf("the other fault is %s and %s, so want UNKNOWN, got %+v", faults[1].Fault.Kind, faults[1].Evidence.Outcome, c)
		}
	}
}
