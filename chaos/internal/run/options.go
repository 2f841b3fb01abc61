package run

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"regexp"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/observe/exits"
	"raftlab/chaos/internal/observe/panics"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/record/liveness"
	"raftlab/chaos/internal/run/backends"
	"raftlab/chaos/internal/run/pace"
	"raftlab/chaos/internal/run/padding"
	"raftlab/chaos/internal/run/warmup"
	"raftlab/chaos/schedule"
	"raftlab/harness"
	"raftlab/harness/cluster/process"
	"raftlab/harness/workload"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/loadgen"
	"raftlab/internal/host/scratch"
	"raftlab/linearizability/judge"
)

// This file gets a test ready to run. It changes only the fields of the Test, and creates the run directory.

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
	t.StartTimeout = cmp.Or(t.StartTimeout, max(time.Minute, 3*pace.Declared(t.Pace, t.System).Recovery))
	t.OperationTimeout = cmp.Or(t.OperationTimeout, record.OperationMax)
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

// usualWarmUp returns the default of Test.WarmUp. A warm-up also lasts until each client has had an answer, and each function a success.
func usualWarmUp(events []schedule.Event, load schedule.Load) time.Duration {
	switch {
	case len(events) > 0 && events[0].Fault.Directs(): // it waits for a leader, and writes what its steps need
		return warmup.Brief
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

	declared := pace.Declared(t.Pace, t.System)
	if err := cmp.Or(
		notNegative("Nodes", t.Nodes), notNegative("Clients", t.Clients), notNegative("Keys", t.Keys),
		notNegative("Rate", t.Rate), notNegative("AtLeader", t.AtLeader),
		notNegative("OperationTimeout", t.OperationTimeout), notNegative("WarmUp", t.WarmUp), notNegative("StartTimeout", t.StartTimeout),
		notNegative("Pace.Election", declared.Election), notNegative("Pace.Recovery", declared.Recovery),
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

	if t.ValueSize < 0 || t.ValueSize > padding.SizeMax {
		return fmt.Errorf("%w: ValueSize is %d; it must be from 0 to %d", control.ErrOption, t.ValueSize, padding.SizeMax)
	}
	if t.AtLeader > t.Clients {
		return fmt.Errorf("%w: AtLeader is %d, but there are only %d clients", control.ErrOption, t.AtLeader, t.Clients)
	}

	if err := warmup.CheckAdapter(t.System); err != nil {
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

// declaredExits reads Test.Exits, and what the adapter expects.
func (t Test) declaredExits() (d exits.Declarations, err error) {
	d.Deliberate, err = exits.Compile(t.Exits)
	if err != nil {
		return d, fmt.Errorf("%w: Exits: %w", control.ErrOption, err)
	}

	system, expects := harness.Capability[interface{ ExpectedExits() *regexp.Regexp }](t.System)
	if expects {
		d.Expected = system.ExpectedExits()
	}
	return d, nil
}

// harmlessLines reads Test.Harmless.
func (t Test) harmlessLines() (*regexp.Regexp, error) {
	pattern, err := panics.Harmless(t.Harmless)
	if err != nil {
		return nil, fmt.Errorf("%w: Harmless: %w", control.ErrOption, err)
	}
	return pattern, nil
}
