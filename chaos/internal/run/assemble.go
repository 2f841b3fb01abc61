package run

import (
	"context"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/record/traffic"
	"raftlab/chaos/internal/run/active"
	"raftlab/chaos/internal/run/audit"
	"raftlab/chaos/internal/run/clients"
	"raftlab/chaos/internal/run/console"
	"raftlab/chaos/internal/run/decision"
	"raftlab/chaos/internal/run/final"
	"raftlab/chaos/internal/run/inject"
	"raftlab/chaos/internal/run/live"
	"raftlab/chaos/internal/run/pace"
	"raftlab/chaos/internal/run/problems"
	"raftlab/chaos/internal/run/processes"
	"raftlab/chaos/internal/run/warmup"
	"raftlab/harness"
)

// parts has those parts of a run that Test.execute calls.
type parts struct {
	startup  *startup
	observer *live.Observer
	clients  *clients.Driver
	subject  subject
	watcher  *decision.Watcher
	injector *inject.Injector
	teardown *teardown
}

// assemble creates the parts of one run, and gives each the ones that it uses. It starts nothing. `abort` ends the run.
func (t *Test) assemble(baseline *application.Baseline, abort context.CancelCauseFunc) parts {
	out := &console.Console{Print: t.Say}
	trouble := new(problems.Log)
	timing := &pace.Pace{
		Declared: pace.Declared(t.Pace, t.System), Overrides: t.Bounds, OperationTimeout: t.OperationTimeout,
		Interval: time.Duration(float64(t.Clients) / t.Rate * float64(time.Second)),
	}
	faults := &active.Faults{NoFailover: timing.Declared.NoFailover}

	observer := &live.Observer{Cluster: t.Cluster, System: t.System, Dir: t.Dir, Console: out, Pace: timing, Faults: faults, Progress: t.Progress}
	observer.Traffic.Dir = t.Dir.Dir()
	observer.Traffic.Rate = t.Rate
	observer.Traffic.Schema, _ = harness.Capability[traffic.Schema](t.System)
	timing.Nodes = observer.Nodes
	keeper := processes.NewKeeper(observer)

	driver := &clients.Driver{
		Observer: observer, Faults: faults, Pace: timing, Console: out,
		Workload: t.Workload, Count: t.Clients, ValueSize: t.ValueSize, Began: time.Now(),
	}
	observer.OnLeaderChange = driver.HurryBriefly

	watcher := &decision.Watcher{
		Observer: observer, Faults: faults, Pace: timing, Console: out, KeepGoing: t.KeepGoing || isApplication(t.System),
		Rules: func(r *record.Record) { t.describeRules(r, observer, driver) },
	}
	auditor := &audit.Auditor{
		Observer: observer, Faults: faults, Pace: timing, Keeper: keeper, Clients: driver, Watcher: watcher, Schedule: &t.Schedule,
	}
	injector := &inject.Injector{
		Schedule: &t.Schedule, Observer: observer, Faults: faults, Pace: timing, Console: out, Keeper: keeper, Clients: driver,
		Auditor: auditor, Agents: &inject.Agents{Console: out}, Problems: trouble,
	}

	// Only the subject differs between an application and a cluster.
	var tested subject
	if system, ok := harness.Capability[*application.System](t.System); ok {
		own := &services{test: t, observer: observer, console: out, keeper: keeper, clients: driver, problems: trouble}
		observer.System = own.tap(*system, baseline)
		tested = own
		injector.Subject = own
	} else {
		tested = &equalNodes{
			test: t, observer: observer, keeper: keeper, clients: driver, watcher: watcher, auditor: auditor, agents: injector.Agents, problems: trouble,
			gate:   &warmup.Gate{Observer: observer, Pace: timing, Console: out, Keeper: keeper, Clients: driver, Length: t.WarmUp, Timeout: t.StartTimeout},
			reader: &final.Reader{Observer: observer, Pace: timing, Console: out, Clients: driver, Watcher: watcher},
		}
		injector.Subject = &takeover{test: t, observer: observer, faults: faults, pace: timing, keeper: keeper, clients: driver, problems: trouble}
	}

	guard := &confinement{abort: abort}
	return parts{
		observer: observer, clients: driver, subject: tested, watcher: watcher, injector: injector,
		startup:  &startup{test: t, observer: observer, keeper: keeper, subject: tested, guard: guard},
		teardown: &teardown{test: t, observer: observer, clients: driver, subject: tested, injector: injector, problems: trouble, guard: guard},
	}
}
