// Package run takes one system through a schedule: it starts the cluster and the clients, injects and heals the faults, and hands the
// record to the judge. Begin with [Test.Run].
//
// # How a schedule stretches
//
//   - A fault at the leader stays until another node leads, and clients have been served. A fault that is shorter than 1 s is never
//     extended.
//   - After a heal, the run waits until the nodes are ready. It does not wait if the next fault is due within 500 ms, or has the trigger
//     `when heal` or `when restart`.
//   - A fault that is planned to begin 1 s into another one begins 1 s after that one has taken effect.
//   - A fault that finds no leader, or no node without a fault, waits for a heal.
package run

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/observe/overload"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/record/liveness"
	"raftlab/chaos/internal/run/backends"
	"raftlab/chaos/schedule"
	"raftlab/harness"
	"raftlab/harness/cluster/process"
	"raftlab/harness/workload"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/loadgen"
	"raftlab/internal/host/scratch"
	"raftlab/linearizability/judge"
)

// Test has the fields of chaos.Test, which describes them. The conversion there compiles only while both are equal.
type Test struct {
	System           harness.System
	Workload         workload.Workload
	Schedule         schedule.Schedule
	Backend          harness.Backend
	Nodes            int
	Cluster          harness.Cluster
	Clients          int
	Keys             int
	Rate             float64
	AtLeader         int
	ValueSize        int
	WarmUp           time.Duration
	OperationTimeout time.Duration
	StartTimeout     time.Duration
	Deadline         time.Time
	Bounds           record.Bounds
	Pace             harness.Pace
	NotPromised      []string
	Promised         []string
	Exits            string
	Harmless         string
	Autopilot        bool
	KeepGoing        bool

	Scenario string
	Out      string
	Dir      *harness.RunDir
	Began    time.Time
	About    record.About
	Limits   []string
	Say      func(line string)
	Progress func(Progress)
}

// Run records the test, and judges it.
func (t Test) Run(ctx context.Context) (verdict.Result, error) {
	recorded, err := t.Record(ctx)
	result := verdict.Result{Summary: record.Summary{Verdict: verdict.Environment, ExitCode: verdict.ExitEnvironment}}
	if recorded != nil {
		var failed error
		result, failed = recorded.Judge(ctx)
		err = errors.Join(err, failed)
	}
	if refused(err) && result.Verdict != verdict.Fail {
		result.ExitCode = verdict.ExitUsage
	}
	return result, err
}

// Record executes the test. Recorded is nil if the test was refused.
func (t Test) Record(ctx context.Context) (*Recorded, error) {
	lock, err := t.prepare(ctx)
	if err != nil {
		if t.Cluster != nil {
			err = errors.Join(err, closeCluster(context.WithoutCancel(ctx), t.Cluster))
		}
		if t.Dir != nil && !errors.Is(err, scratch.ErrInUse) {
			err = errors.Join(err, os.RemoveAll(t.Dir.Dir()))
		}
		return nil, err
	}

	p, err := t.executeControlled(ctx)
	if p.recorder == nil && (refused(err) || errors.Is(err, control.ErrInUse)) { // a report would be linked as the latest run
		lock.Release()
		return nil, errors.Join(err, os.RemoveAll(p.Dir.Dir()))
	}
	return &Recorded{test: t, record: p.record, traffic: &p.traffic, zero: p.zero, lock: lock, own: t.Cluster == nil}, err
}

// execute takes one copy of the system through the schedule. If `baseline` is not nil, it replaces that of an application.
func (t Test) execute(ctx context.Context, baseline *application.Baseline) (*run, error) {
	p := &run{Test: t, began: time.Now(), pace: newPace(t.Pace, t.System)}
	p.traffic.Dir = t.Dir.Dir()
	p.traffic.Rate = t.Rate
	p.active.noFailover = p.pace.now().NoFailover
	p.subject = equalNodes{p}
	if system, ok := harness.Capability[*application.System](t.System); ok {
		own := newServices(p, *system)
		own.system.Baseline = cmp.Or(baseline, system.Baseline)
		p.subject = own
	}

	ctx, p.confinement.abort = context.WithCancelCause(ctx)
	defer p.confinement.abort(nil)

	err := p.startSystem(ctx)
	if err == nil {
		err = p.startLoad(ctx)
	}
	p.agents.await(p.waiting)
	if err == nil {
		stopWatch := overload.Watch()
		p.measureFirstElection()
		stopAsking := p.watchMembers(ctx)
		stopReviving := p.watchExits(ctx)

		undecided, stopJudging := p.untilDecided(ctx)
		p.runSchedule(undecided)
		p.settle(ctx)
		p.agents.await(p.waiting)

		stopJudging()
		stopAsking()
		stopReviving()
		p.noteOverload(stopWatch())
	}
	return p, p.finish(ctx, err)
}

// overloadLingers is the time for which an overload excuses an application. Its run can last for an hour, but ends with its first trouble.
const overloadLingers = time.Minute

func (p *run) noteOverload(sign overload.Sign) {
	if !isApplication(p.System) || time.Since(sign.At) < overloadLingers {
		p.record.Overload = sign
	}
}

// refused reports whether the schedule or an option is wrong.
func refused(err error) bool {
	return errors.Is(err, schedule.ErrSchedule) || errors.Is(err, control.ErrOption)
}

// prepare replaces zero fields by their defaults, and creates and locks the run directory. It returns an error if the test cannot work.
func (t *Test) prepare(ctx context.Context) (lock *scratch.Dir, err error) {
	if t.System == nil {
		return nil, errors.New("chaos: Test.System is missing: set it to an adapter, such as httpkv.System")
	}

	load := schedule.Load{Clients: t.Clients, Keys: t.Keys, Rate: t.Rate, ValueSize: t.ValueSize}.Or(t.Schedule.Load).Or(schedule.DefaultLoad)
	load.AtLeader = cmp.Or(t.AtLeader, t.Schedule.Load.AtLeaderOf(load.Clients))
	t.Clients = load.Clients
	t.Keys = load.Keys
	t.Rate = load.Rate
	t.AtLeader = load.AtLeader
	t.ValueSize = load.ValueSize

	t.Nodes = cmp.Or(t.Nodes, backends.Nodes(t.Backend), t.Schedule.Nodes, 5)
	t.WarmUp = cmp.Or(t.WarmUp, usualWarmUp(t.Schedule.Events, load))
	t.StartTimeout = cmp.Or(t.StartTimeout, max(time.Minute, 3*newPace(t.Pace, t.System).now().Recovery))
	t.OperationTimeout = cmp.Or(t.OperationTimeout, operationMax)
	t.Scenario = cmp.Or(t.Scenario, t.System.Name())
	t.Out = cmp.Or(t.Out, "runs")

	if isApplication(t.System) {
		t.Workload = application.Workload
	} else if t.Workload.New == nil {
		t.Workload, err = workload.Find(cmp.Or(t.Schedule.Workload, workload.Registers.Name))
		if err == nil && t.Schedule.Model != "" {
			t.Workload, err = t.Workload.JudgedBy(judge.Options{Model: t.Schedule.Model})
		}
		if err != nil {
			return nil, fmt.Errorf("%w: %w", schedule.ErrSchedule, err)
		}
	}

	if t.Began.IsZero() {
		t.Began = time.Now()
	}
	if t.Backend == nil && t.Cluster == nil {
		t.Backend = backends.Default(t.System, t.Schedule)
	}
	if err := t.checkOptions(); err != nil {
		return nil, err
	}

	if len(t.Schedule.Events) == 0 && t.Schedule.End == 0 {
		scenario, err := schedule.FindScenario(t.defaultScenario(ctx))
		if err != nil {
			return nil, err
		}
		t.Schedule, _ = scenario.Schedule(cmp.Or(t.Schedule.Seed, rand.Uint64N(1e6)), t.Cluster, t.System)
	}
	t.Schedule.Load = load
	t.describeInSchedule()

	if err := t.Schedule.Validate(); err != nil {
		return nil, err
	}
	if err := t.fits(ctx); err != nil {
		return nil, err
	}

	if t.Dir == nil {
		if t.Dir, err = harness.CreateRunDir(t.Out, t.Scenario, int64(t.Schedule.Seed), t.Began); err != nil {
			return nil, fmt.Errorf("chaos: %w", err)
		}
	}
	if lock, err = scratch.Hold(t.Dir.Dir()); err != nil { // while this lock is held, `raftlab clean` does not heal the faults of this run
		return nil, fmt.Errorf("chaos: %w", err)
	}
	return lock, nil
}

// briefWarmUp only shows that the clients work.
const briefWarmUp = time.Millisecond

// usualWarmUp returns the default of Test.WarmUp. A warm-up also lasts until each client has had an answer, and each function a success.
func usualWarmUp(events []schedule.Event, load schedule.Load) time.Duration {
	switch {
	case len(events) > 0 && events[0].Fault.Directs(): // it waits for a leader, and writes what its steps need
		return briefWarmUp
	case load.Calm > 0:
		return 300 * time.Millisecond
	}
	return 2 * time.Second
}

// describeInSchedule corrects the lines `workload` and `nodes` if the test overrides them, so that executed.txt repeats this run.
func (t *Test) describeInSchedule() {
	t.Schedule.Seeds = 0 // this is one run
	t.Schedule.Needs = nil
	if t.Schedule.Nodes != 0 {
		t.Schedule.Nodes = t.Nodes
	}
	if t.Schedule.Workload != "" {
		builtIn, _ := workload.Find(t.Workload.Name) // without a name if the workload is the user's
		t.Schedule.Workload = builtIn.Name
	}
}

// defaultScenario returns the name of a scenario whose faults certainly hit the leader, if the backend can inject them.
func (t *Test) defaultScenario(ctx context.Context) string {
	if _, inspects := harness.Capability[harness.Inspector](t.System); inspects {
		return "default"
	}

	able, ok := t.Backend.(control.Able)
	if t.Cluster != nil {
		able = control.AbleOf(t.Cluster)
		ok = true
	}
	if ok && (fault.Fault{Kind: fault.Partition, Target: fault.Leader}).PossibleOn(ctx, able, t.System) == nil {
		return "each-node"
	}
	return "any-node"
}

// checkOptions returns an error if a field or the adapter has a wrong value, or if the system cannot run the workload.
func (t *Test) checkOptions() error {
	if t.Autopilot && isApplication(t.System) {
		return fmt.Errorf("%w: autopilot applies only to a cluster, not to an application", control.ErrOption)
	}

	pace := newPace(t.Pace, t.System).now()
	if err := cmp.Or(
		notNegative("Nodes", t.Nodes), notNegative("Clients", t.Clients), notNegative("Keys", t.Keys),
		notNegative("Rate", t.Rate), notNegative("AtLeader", t.AtLeader),
		notNegative("OperationTimeout", t.OperationTimeout), notNegative("WarmUp", t.WarmUp), notNegative("StartTimeout", t.StartTimeout),
		notNegative("Pace.Election", pace.Election), notNegative("Pace.Recovery", pace.Recovery),
		notNegative("Bounds.Leader", t.Bounds.Leader), notNegative("Bounds.Client", t.Bounds.Client),
		notNegative("Bounds.Converge", t.Bounds.Converge), notNegative("Bounds.Terms", t.Bounds.Terms),
	); err != nil {
		return err
	}

	if _, err := liveness.Parse(t.Promised...); err != nil {
		return fmt.Errorf("%w: Promised: %w", control.ErrOption, err)
	}
	if _, err := t.declaredExits(); err != nil {
		return err
	}
	if _, err := t.harmlessLines(); err != nil {
		return err
	}

	if t.ValueSize < 0 || t.ValueSize > valueSizeMax {
		return fmt.Errorf("%w: ValueSize is %d; it must be from 0 to %d", control.ErrOption, t.ValueSize, valueSizeMax)
	}
	if t.AtLeader > t.Clients {
		return fmt.Errorf("%w: AtLeader is %d, but there are only %d clients", control.ErrOption, t.AtLeader, t.Clients)
	}

	if err := t.checkAdapter(); err != nil {
		return err
	}
	if isApplication(t.System) {
		return nil
	}
	if _, err := loadgen.Prepare(t.System, t.Workload, t.Keys); err != nil {
		return fmt.Errorf("%w: %w", control.ErrOption, err)
	}
	return nil
}

func notNegative[N int | float64 | time.Duration](name string, value N) error {
	if value < 0 {
		return fmt.Errorf("%w: %s is %v; it must not be negative", control.ErrOption, name, value)
	}
	return nil
}

// checkAdapter returns the error of the system's method Validate, if there is one. The returned error also wraps control.ErrOption.
func (t *Test) checkAdapter() error {
	if s, ok := harness.Capability[harness.Validator](t.System); ok {
		if err := s.Validate(); err != nil {
			return fmt.Errorf("%w: %w", control.ErrOption, err)
		}
	}
	return nil
}

// fits returns an error if the schedule names a node that will not exist, or has a fault that is not possible. It starts nothing.
func (t *Test) fits(ctx context.Context) error {
	if t.Cluster != nil {
		return nil
	}

	if _, ok := t.Backend.(process.Backend); ok { // other backends know their nodes only after the start
		var nodes []string
		for n := range t.Nodes {
			nodes = append(nodes, fmt.Sprintf("n%d", n+1))
		}
		fitted, _ := t.Schedule.FittedTo(nodes) // the run says what it leaves out
		if err := fitted.Fits(nodes); err != nil {
			return err
		}
	}

	if backend, ok := t.Backend.(control.Able); ok {
		backend = control.Remember(backend)
		return t.supported(func(f fault.Fault) error { return f.PossibleOn(ctx, backend, t.System) })
	}
	return nil
}

// supported returns the first error of `possible` for a fault of the schedule.
func (t *Test) supported(possible func(fault.Fault) error) error {
	for _, e := range t.Schedule.Events {
		if err := possible(e.Fault); err != nil {
			return fmt.Errorf("the fault %s is not possible here: %w", humanize.Fault(e.Fault.String()), err)
		}
	}
	return nil
}
