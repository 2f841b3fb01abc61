package run

import (
	"context"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/schedule"
	"raftlab/harness"
	"raftlab/harness/workload"
	"raftlab/internal/harness/loadgen"
	"raftlab/linearizability"
)

// store is a system that hides its leader. The function `answer` executes each operation.
type store struct {
	unanswered
	answer func() linearizability.Outcome
}

func (store) Name() string                                       { return "store" }
func (store) Spec(harness.Node, []harness.Node) (s harness.Spec) { return s }
func (store) Ready(context.Context, string) error                { return nil }
func (s store) Do(ctx context.Context, _ linearizability.Operation) linearizability.Result {
	outcome := s.answer()
	if ctx.Err() != nil {
		outcome = linearizability.Failed
	}
	return linearizability.Result{Outcome: outcome}
}
func (s store) Dial(string, func(context.Context) (string, error)) (harness.Client, error) {
	return s, nil
}

// slowCluster is a cluster of one node. Its container engine needs `kill` before it kills the node, and `close` to remove the node.
type slowCluster struct {
	restarting
	kill, close time.Duration
	killed      *atomic.Pointer[time.Time]
	closed      *atomic.Int32
}

func newSlowCluster(kill, close time.Duration) slowCluster {
	return slowCluster{restarting: restarting{node: &harness.Probe{State: harness.Running, Started: time.Now()}},
		kill: kill, close: close, killed: &atomic.Pointer[time.Time]{}, closed: &atomic.Int32{}}
}

func (slowCluster) Endpoint(context.Context, string) (string, error) { return "127.0.0.1:1", nil }

func (c slowCluster) Kill(ctx context.Context, node string, signal syscall.Signal) error {
	<-time.After(c.kill)
	now := time.Now()
	c.killed.Store(&now)
	return c.restarting.Kill(ctx, node, signal)
}

func (c slowCluster) Close(context.Context) error {
	<-time.After(c.close)
	c.closed.Add(1)
	return nil
}

// Clients are served during the first 500 ms of the injection, because the kill has not taken effect yet.
func TestAFaultIsExtendedUntilClientsAreServedAfterItsInjection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const failover = 5 * time.Second
		c := newSlowCluster(500*time.Millisecond, 0)
		p := faulted(t, c)
		p.observer.System = store{answer: func() linearizability.Outcome {
			if killed := c.killed.Load(); killed != nil && time.Since(*killed) < failover {
				return linearizability.Failed
			}
			return linearizability.OK
		}}
		generator, err := workload.Registers.New(workload.Config{})
		if err != nil {
			t.Fatal(err)
		}
		p.clients.Prepared.Functions = []linearizability.Kind{linearizability.Get}
		if p.clients.Load, err = loadgen.StartLoad(t.Context(), c, p.observer.System, loadgen.LoadConfig{Generator: generator, Recorder: p.observer.History}); err != nil {
			t.Fatal(err)
		}
		record, err := placed(t, p.faults, "crash n1", "", five...)
		if err != nil {
			t.Fatal(err)
		}
		x := p.scheduled(record, 3*time.Second)
		p.injector.Inject(t.Context(), x)
		if lasted := x.To - x.InForce; lasted <= failover {
			t.Errorf("the failover takes %v, so the lab must extend the fault beyond this time, but it lasted %v", failover, lasted)
		}
		if err := p.clients.Load.Stop(); err != nil {
			t.Error(err)
		}
	})
}

// crashLasts returns how long the lab keeps a crash that is planned for 10 s, in a store without a status. After the time `failover`, one
// in `every` operations succeeds.
func crashLasts(t *testing.T, failover time.Duration, every int32) (lasted time.Duration) {
	synctest.Test(t, func(t *testing.T) {
		c := newSlowCluster(0, 0)
		p := faulted(t, c)
		p.test.WarmUp, p.clients.WarmUpOps = time.Second, 100
		p.test.Schedule.Load.Calm = 1 // it must not lower the rate that the fault waits for
		p.clients.Prepared.Functions = []linearizability.Kind{linearizability.Get}

		var asked atomic.Int32
		p.observer.System = store{answer: func() linearizability.Outcome {
			killed := c.killed.Load()
			if killed == nil || time.Since(*killed) < failover || asked.Add(1)%every != 0 {
				return linearizability.Unknown
			}
			return linearizability.OK
		}}
		generator, err := workload.Registers.New(workload.Config{})
		if err != nil {
			t.Fatal(err)
		}
		p.clients.Load, err = loadgen.StartLoad(t.Context(), c, p.observer.System, loadgen.LoadConfig{Generator: generator, Recorder: p.observer.History})
		if err != nil {
			t.Fatal(err)
		}
		defer p.clients.Load.Stop()

		record, err := placed(t, p.faults, "crash n1", "", five...)
		if err != nil {
			t.Fatal(err)
		}
		x := p.scheduled(record, 10*time.Second)
		p.injector.Inject(t.Context(), x)
		lasted = x.To - x.InForce
	})
	return lasted
}

func TestAFaultIsExtendedAfterATakeoverOnlyWhileTooFewOperationsHaveSucceeded(t *testing.T) {
	for name, c := range map[string]struct {
		failover    time.Duration
		every       int32
		least, most time.Duration
	}{
		"an early takeover":                {9 * time.Second, 1, 10 * time.Second, 10 * time.Second},
		"a takeover just before the heal":  {9900 * time.Millisecond, 1, 10100 * time.Millisecond, 11 * time.Second},
		"a store that never serves enough": {time.Second, 200, 11 * time.Second, 30 * time.Second},
	} {
		lasted := crashLasts(t, c.failover, c.every)
		if lasted < c.least || lasted > c.most {
			t.Errorf("%s: the crash lasted %v, want %v to %v", name, lasted, c.least, c.most)
		}
	}
}

func TestTheTimeBetweenTwoKillsCountsFromTheFirstSuccess(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const recovery, gap = 1500 * time.Millisecond, 600 * time.Millisecond
		c := newSlowCluster(0, 0)
		system := store{answer: func() linearizability.Outcome {
			if killed := c.killed.Load(); killed != nil && time.Since(*killed) < recovery {
				return linearizability.Failed
			}
			return linearizability.OK
		}}
		s, err := schedule.ParseSchedule(strings.NewReader("seed 1\nat 100ms crash n1 for 100ms\nat 800ms crash n1 for 100ms\nend 2s"))
		if err != nil {
			t.Fatal(err)
		}
		result, err := Test{System: system, Cluster: c, Schedule: s, Out: t.TempDir()}.Run(t.Context())
		if len(result.Faults) != 2 {
			t.Fatalf("the run had %d faults: %v", len(result.Faults), err)
		}
		if apart := result.Faults[1].From - result.Faults[0].From; apart < recovery+gap {
			t.Errorf("the kills were %v apart, want %v for the recovery, and then %v with clients that are served", apart, recovery, gap)
		}
	})
}

func TestAFaultThatMayStopServiceIsNotExtended(t *testing.T) {
	for _, text := range []string{"delay all delay=600ms", "client-cut all", "disk-slow all delay=1s"} {
		synctest.Test(t, func(t *testing.T) {
			p := faulted(t, oneNode{})
			p.clients.Prepared.Functions = []linearizability.Kind{linearizability.Get}
			record, err := placed(t, p.faults, text, "", five...)
			if err != nil {
				t.Fatal(err)
			}
			began := time.Now()
			p.takeover.awaitTakeover(t.Context(), p.scheduled(record, 8*time.Second))
			if took := time.Since(began); took > 0 {
				t.Errorf("clients cannot be served during %s, but the lab extended the fault by %v", text, took)
			}
		})
	}
}

func TestAFaultIsNotExtendedWhileAnotherFaultTakesTheMajority(t *testing.T) {
	for _, second := range []string{"crash n1", "cpu n1"} {
		synctest.Test(t, func(t *testing.T) {
			p := faulted(t, oneNode{})
			p.clients.Prepared.Functions = []linearizability.Kind{linearizability.Get}
			record, err := placed(t, p.faults, "partition n4,n5", "", five...)
			if err != nil {
				t.Fatal(err)
			}
			const later = time.Second
			time.AfterFunc(later, func() {
				if _, err := placed(t, p.faults, second, "", five...); err != nil {
					t.Error(err)
				}
			})
			began := time.Now()
			p.takeover.awaitTakeover(t.Context(), p.scheduled(record, 3*time.Second))
			if took := time.Since(began); took > later+100*time.Millisecond {
				t.Errorf("%s leaves only n2 and n3 without a fault after %v, which is no majority, but the lab extended the partition by %v", second, later, took)
			}
		})
	}
}

// writeOnly is a store without a leader. It refuses reads, and the outcome of each write is unknown.
type writeOnly struct {
	store
	writes *atomic.Int32
}

func (s writeOnly) Dial(string, func(context.Context) (string, error)) (harness.Client, error) {
	return s, nil
}

func (s writeOnly) Do(_ context.Context, op linearizability.Operation) linearizability.Result {
	if op.Kind == linearizability.Get {
		return linearizability.Result{Outcome: linearizability.Failed}
	}
	s.writes.Add(1)
	return linearizability.Result{Outcome: linearizability.Unknown}
}

func TestFailedReadsPreventWritesOnlyAfterARestartOfTheMajority(t *testing.T) {
	for _, row := range []struct {
		name      string
		members   []string
		prevented bool // clients send no writes directly after the restart
	}{{"one of five nodes restarts", five, false}, {"the only node restarts", five[:1], true}} {
		synctest.Test(t, func(t *testing.T) {
			c := newSlowCluster(0, 0)
			p := faulted(t, c)
			system := writeOnly{writes: &atomic.Int32{}}
			generator, err := workload.Registers.New(workload.Config{})
			if err != nil {
				t.Fatal(err)
			}
			if p.clients.Load, err = loadgen.StartLoad(t.Context(), c, system, loadgen.LoadConfig{Generator: generator, Recorder: p.observer.History}); err != nil {
				t.Fatal(err)
			}
			record, err := placed(t, p.faults, "crash leader", "n1", row.members...)
			if err != nil {
				t.Fatal(err)
			}
			p.observer.System = system
			x := p.scheduled(record, time.Second)
			p.injector.Inject(t.Context(), x)
			if system.writes.Swap(0) == 0 {
				t.Errorf("%s: clients sent no writes during the fault", row.name)
			}
			<-time.After(time.Second)
			if writes := system.writes.Load(); (writes == 0) != row.prevented {
				t.Errorf("%s: clients sent %d writes in the first second after the heal; want no writes: %v", row.name, writes, row.prevented)
			}
			if err := p.clients.Load.Stop(); err != nil {
				t.Error(err)
			}
		})
	}
}

// readOnlyStore is a store that serves reads, but no writes after its node was killed.
type readOnlyStore struct {
	store
	c slowCluster
}

func (s readOnlyStore) Do(_ context.Context, op linearizability.Operation) linearizability.Result {
	if op.Kind != linearizability.Get && s.c.killed.Load() != nil {
		return linearizability.Result{Outcome: linearizability.Failed}
	}
	return linearizability.Result{Outcome: linearizability.OK}
}

func (s readOnlyStore) Dial(string, func(context.Context) (string, error)) (harness.Client, error) {
	return s, nil
}

func TestAStoreThatRefusesAllWritesAfterTheLastFaultIsNotAvailable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newSlowCluster(0, 0)
		s, err := schedule.ParseSchedule(strings.NewReader("seed 1\nat 100ms crash n1 for 100ms\nend 200ms"))
		if err != nil {
			t.Fatal(err)
		}
		result, err := Test{System: readOnlyStore{c: c}, Cluster: c, Schedule: s, Out: t.TempDir(), KeepGoing: true}.Run(t.Context())
		if !slices.ContainsFunc(result.Checks, func(c verdict.Check) bool {
			return c.Verdict == verdict.Fail && strings.Contains(c.Reason, "no write succeeded")
		}) {
			t.Errorf("the checks are %+v (%v)", result.Checks, err)
		}
	})
}
