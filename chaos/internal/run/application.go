package run

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/application/watch"
	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/run/clients"
	"raftlab/chaos/internal/run/console"
	"raftlab/chaos/internal/run/live"
	"raftlab/chaos/internal/run/problems"
	"raftlab/chaos/internal/run/processes"
	"raftlab/chaos/internal/wire/tap"
	"raftlab/chaos/schedule"
	"raftlab/harness"
	"raftlab/internal/backend/containers"
	"raftlab/internal/harness/loadgen"
)

// services is the subject of a run whose nodes are the containers of an application. A watch.Watch takes the place of the clients, the
// monitor and the final reads. It learns the baseline, which is the steady state without faults, and waits after each heal until the
// services return to it. services owns the watch, and sets the driver's load.
type services struct {
	test     *Test // only its schedule changes
	observer *live.Observer
	console  *console.Console
	keeper   *processes.Keeper
	clients  *clients.Driver
	problems *problems.Log

	system   application.System // this run's copy
	listener *tap.Listener
	watch    *watch.Watch            // nil before the start
	ended    containers.ExitRecorder // nil if the backend records no exits
}

// tap prepares the application for this run. It returns the system for the backend and the faults, which listens to the messages of the
// project, and strikes at them. If `baseline` is not nil, it replaces the system's own.
func (p *services) tap(system application.System, baseline *application.Baseline) harness.System {
	system.Baseline = cmp.Or(baseline, system.Baseline)
	system.Advise = p.advise
	system.Harmless, _ = p.test.harmlessLines() // checkOptions has reported the error
	system.Regression.Check = p.test.Schedule.Check
	if p.test.Schedule.Check != "" { // its baseline must have all that the hunt has seen
		system.IdleMin = max(system.IdleMin, application.Long)
	}

	atStep := func(e schedule.Event) bool { return e.Fault.Kind == fault.AtStep || e.Fault.Kind == fault.SecondCopy }
	comparesWork := system.FormerSteps != nil && system.FormerSteps.HasEffects() // a replay must have the checks of its original
	system.ListsSteps = system.IdleMin > 0 || comparesWork || slices.ContainsFunc(p.test.Schedule.Events, atStep)

	p.system = system
	p.listener = tap.NewListener()
	return tapped{System: p.test.System, Listener: p.listener, services: p}
}

// isApplication reports whether a system is a project of different services, and no cluster of equal nodes.
func isApplication(s harness.System) bool {
	_, is := harness.Capability[*application.System](s)
	return is
}

// waiting is Console.Waiting for a wait that the watch explains.
func (p *services) waiting(what string) (end func()) {
	return p.console.Waiting(p.watch.Waits, "%s", what)
}

// start waits until all services work, and learns their baseline unless the system has one.
func (p *services) start(ctx context.Context, _ *startingSystem) (map[string]string, error) {
	host, ok := p.observer.Cluster.(containers.Host)
	if !ok {
		return nil, fmt.Errorf("an application needs a compose project: %w", harness.ErrUnsupported)
	}
	if err := p.test.fitSchedule(p.observer); err != nil { // a wrong name must not cost the time of a baseline
		return nil, err
	}

	bound := p.test.Bounds.Converge
	if bound == 0 && p.test.Pace.Recovery > 0 {
		bound = p.observer.Pace.Bounds().Converge
	}
	p.system.StartWithin = cmp.Or(p.system.StartWithin, max(watch.StartWithin, 4*p.test.Pace.Recovery, p.test.Bounds.Converge))
	p.watch = watch.New(host.Inside(), p.listener, &p.system, bound)
	if source, ok := p.observer.Cluster.(containers.ExitRecorder); ok {
		p.ended = p.watch.FollowExits(source)
	}

	started := p.waiting("the services to start")
	err := p.watch.AwaitStart(ctx)
	started()
	if err == nil && p.system.Baseline == nil {
		err = p.learn(ctx)
	}
	if err != nil {
		return nil, err
	}

	p.dropJobs()
	return nil, p.test.fitSchedule(p.observer)
}

// learn sets the baseline of services.system.
func (p *services) learn(ctx context.Context) error {
	p.console.Say("the services are up; recording their baseline without faults")
	defer p.waiting("the baseline")()
	return p.watch.Learn(ctx)
}

// dropJobs keeps faults away from the containers that have done their work.
func (p *services) dropJobs() {
	remover, ok := p.observer.Cluster.(interface{ Remove(string) })
	for _, name := range p.watch.Jobs() {
		if ok && slices.Contains(p.observer.Nodes(), name) {
			remover.Remove(name)
		}
	}
}

// warmUp starts the project's own load, and waits until the application is healthy under it.
func (p *services) warmUp(ctx context.Context, config loadgen.LoadConfig) (_ []string, err error) {
	if p.ended != nil {
		declared, _ := p.test.declaredExits() // checkOptions has reported the error
		defer p.keeper.RecordExits(ctx, declared, p.ended)()
	}

	config.Recorder = p.observer.History
	if p.clients.Load, err = p.watch.StartLoad(ctx, p.observer.Cluster, config); err != nil {
		return nil, err
	}
	p.clients.Load.Phase(clients.WarmUp)

	defer p.waiting("the application to be healthy before the first fault")()
	defer p.dropJobs()
	if err := p.watch.WarmUp(ctx, p.test.StartTimeout); ctx.Err() == nil {
		return nil, err
	}
	return nil, nil
}

// watchExits does nothing, because only their restart policies may restart the services of an application.
func (*services) watchExits(context.Context) {}

// advise passes a hint of the watch on to the user, and to the hunt.
func (p *services) advise(text string) {
	p.console.Say("%s", text)
	if p.system.Guide != nil {
		p.system.Guide(application.Report{Advice: text})
	}
}

// settle stops the load, and checks the services and the invariants a last time.
func (p *services) settle(ctx context.Context, r *record.Record) {
	defer p.waiting("the final check of the services and invariants")()
	p.watch.Settle(ctx, p.clients.Stop, p.observer.Cluster.Start)
	r.Healed = &record.Healed{Problems: p.problems.Unhealed}
}

// stop ends the load at once, if it still runs.
func (p *services) stop(ctx context.Context) *application.Record {
	if p.watch == nil {
		return nil
	}

	zero := cmp.Or(p.observer.Zero, time.Now())
	if p.clients.Load != nil {
		p.watch.KillLoad(p.clients.Stop)
	}
	return p.watch.Stop(ctx, zero)
}
