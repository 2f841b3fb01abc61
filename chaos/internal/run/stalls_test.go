package run

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/run/inject"
	"raftlab/chaos/schedule"
	"raftlab/harness"
	"raftlab/internal/harness/monitoring"
	"raftlab/linearizability"
)

// crashAfterStall returns when a crash begins that is planned for 5 s after the warm-up. From 2 s on, the store stalls for some time, or until
// this crash repairs it.
func crashAfterStall(t *testing.T, stall time.Duration) (at time.Duration, availability verdict.Verdict) {
	synctest.Test(t, func(t *testing.T) {
		c := newSlowCluster(0, 0)
		from := time.Now().Add(4 * time.Second)
		system := store{answer: func() linearizability.Outcome {
			if since := time.Since(from); since > 0 && since < stall && c.killed.Load() == nil {
				return linearizability.Failed
			}
			return linearizability.OK
		}}

		s := parsed(t, "seed 1\nload rate=20\nat 5s crash n1 for 100ms\nend 6s")
		result, err := Test{System: system, Cluster: c, Schedule: s, Out: t.TempDir(), KeepGoing: true}.Run(t.Context()) // it stores nothing
		if err != nil {
			t.Fatal(err)
		}
		at = result.Faults[0].From - result.ScheduleFrom
		availability = result.Checks[slices.IndexFunc(result.Checks, func(c verdict.Check) bool { return c.Name == "availability" })].Verdict
	})
	return at, availability
}

func parsed(t *testing.T, lines string) schedule.Schedule {
	t.Helper()
	s, err := schedule.ParseSchedule(strings.NewReader(lines))
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func TestAFaultWaitsUntilAStallEndsOrItsBoundDecides(t *testing.T) {
	for _, c := range []struct {
		stall, at time.Duration
		want      verdict.Verdict
	}{{0, 5 * time.Second, verdict.Pass}, {8 * time.Second, 10 * time.Second, verdict.Pass}, {time.Hour, 17 * time.Second, verdict.Fail}} {
		at, got := crashAfterStall(t, c.stall)
		if (at-c.at).Abs() > time.Second || got != c.want {
			t.Errorf("seed 1, a stall of %v: the crash began at %v, and availability is %s; want %v and %s", c.stall, at, got, c.at, c.want)
		}
	}
}

func TestAFaultLastsWhileAConnectedFollowerIsStuck(t *testing.T) {
	for crashed, want := range map[string]time.Duration{"n3": 33 * time.Second, "n2": 3 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			p := faulted(t, oneNode{})
			p.observer.Cluster = threeNodes{}
			record, err := placed(t, p.faults, "crash "+crashed, "n1", five[:3]...)
			if err != nil {
				t.Fatal(err)
			}

			for range 3 {
				<-time.After(time.Second)
				p.observer.Tracker.Sample(monitoring.Sample{At: p.observer.Now() - time.Second, Node: "n1", Status: &harness.Status{Role: "leader", Applied: 9}})
				p.observer.Tracker.Sample(monitoring.Sample{At: p.observer.Now() - time.Second, Node: "n2", Status: &harness.Status{Applied: 5}})
			}
			p.takeover.Outlast(t.Context(), p.scheduled(record, 0))
			if got := p.observer.Now().Round(time.Second); got != want {
				t.Errorf("n2 is behind: the crash of %s lasted %v, want %v", crashed, got, want)
			}
		})
	}
}

func TestTheEndOfARunWithoutAppliedIndexesWaitsOnlyForAFollowerThatIsSilentOrStuck(t *testing.T) {
	for name, c := range map[string]struct {
		status *harness.Status
		waits  bool
	}{
		"silent":             {nil, true},
		"stuck":              {&harness.Status{Commit: 5}, true},
		"without any commit": {&harness.Status{}, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			p := faulted(t, oneNode{})
			p.observer.Cluster = threeNodes{}
			p.observer.Tracker.Sample(monitoring.Sample{Node: "n2", Status: &harness.Status{}})
			for range 3 {
				<-time.After(time.Second)
				p.observer.Tracker.Sample(monitoring.Sample{At: p.observer.Now(), Node: "n1", Status: &harness.Status{Role: "leader", Commit: 9}})
				p.observer.Tracker.Sample(monitoring.Sample{At: p.observer.Now(), Node: "n2", Status: c.status})
			}

			began := time.Now()
			p.observer.AwaitLastProgress(t.Context())
			if waited := time.Since(began); (waited > 0) != c.waits {
				t.Errorf("n2 is %s: the run has waited for %v", name, waited)
			}
		})
	}
}

func TestAnOutageIsToleratedUnlessItsFaultIsNamedOrPromised(t *testing.T) {
	written := parsed(t, "at 1s bridge n1 for 2s\nend 4s")
	drawn := written.Tolerant()
	bridge := fault.Record{Number: 1, Fault: written.Events[0].Fault, Nodes: five[:1], To: time.Second}

	for name, c := range map[string]struct {
		test Test
		want bool
	}{
		"a written schedule":         {Test{Schedule: written}, false},
		"a drawn one":                {Test{Schedule: drawn}, true},
		"its replay":                 {Test{Schedule: parsed(t, inject.Executed(drawn, five, []fault.Record{bridge}, 0, time.Minute))}, true},
		"one drawn from --faults":    {Test{Schedule: written.Tolerant(bridge.Fault)}, false},
		"one with a promise":         {Test{Schedule: drawn, Promised: []string{"bad-disks,partial-partitions"}}, false},
		"one with another promise":   {Test{Schedule: drawn, Promised: []string{"bad-disks"}}, true},
		"a schedule of other faults": {Test{Schedule: parsed(t, "at 1s partition n1 for 2s\nend 4s")}, true},
	} {
		c.test.System = store{}
		if got := slices.Contains(c.test.tolerated(), "partial-partitions"); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}
