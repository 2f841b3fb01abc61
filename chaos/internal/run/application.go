package run

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/application/watch"
	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/run/clients"
	"raftlab/chaos/internal/run/console"
	"raftlab/chaos/internal/run/inject"
	"raftlab/chaos/internal/run/live"
	"raftlab/chaos/internal/run/problems"
	"raftlab/chaos/internal/run/processes"
	"raftlab/chaos/internal/wire/burst"
	"raftlab/chaos/internal/wire/steps"
	"raftlab/chaos/internal/wire/tap"
	"raftlab/chaos/schedule"
	"raftlab/harness"
	"raftlab/internal/backend/containers"
	"raftlab/internal/harness/loadgen"
)

// services is the subject and the inject.Subject of a run whose nodes are the containers of an application. A watch.Watch takes the place
// of the clients, the monitor and the final reads: it learns the baseline, and waits after each heal until the services return to it.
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

// tapped is the system of an application during one run. The faults that act on messages find their methods here.
type tapped struct {
	harness.System
	containers.Listener
	services *services
}

func (t tapped) Unwrap() harness.System { return t.System }

// TryStep executes the fault `step`.
func (t tapped) TryStep(ctx context.Context, number int, strike steps.Strike, p steps.Processes) ([]steps.Trial, string, error) {
	return t.services.watch.TryStep(ctx, number, strike, p)
}

// Burst executes the fault `burst`.
func (t tapped) Burst(ctx context.Context, number int, limits burst.Limits) (burst.Result, error) {
	defer t.services.waiting("the application to drain the burst's backlog")()
	return t.services.watch.Burst(ctx, number, limits)
}

// TrySecondCopy executes the fault `second-copy`.
func (t tapped) TrySecondCopy(ctx context.Context, planned steps.SecondCopy, r steps.Replicas) (steps.SecondCopy, error) {
	return t.services.watch.TrySecondCopy(ctx, planned, r)
}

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

// watchExits restarts nothing, because only their restart policies may start the services again.
func (*services) watchExits(context.Context) {}

func (p *services) UntilBroken(ctx context.Context) (context.Context, context.CancelFunc) {
	return p.watch.UntilBroken(ctx)
}

// advise passes a hint of the watch on to the user, and to the hunt.
func (p *services) advise(text string) {
	p.console.Say("%s", text)
	if p.system.Guide != nil {
		p.system.Guide(application.Report{Advice: text})
	}
}

func (p *services) Spared() []string { return p.watch.Outside() }

func (p *services) Strike(t *inject.Scheduled) {
	if t.Fault.Kind == fault.AtStep {
		p.watch.StrikeAtStep()
		return
	}
	stops := t.Fault.MayRestart() || t.Impact().StopsProcess()
	p.watch.Strike(t.Nodes, stops)

	if t.Fault.Kind == fault.Reset && t.Event.For >= application.Long { // a hunt's second try, after a short one has met no packet
		p.watch.ProvokeTraffic(t.Event.For)
	}
}

// Outlast keeps no fault, because an application need not serve anybody during one.
func (*services) Outlast(context.Context, *inject.Scheduled) {}

func (p *services) Recover(ctx context.Context, t *inject.Scheduled, healed error) {
	if t.Impact().Cut != nil {
		p.watch.HealedCut(t.Event.For)
	} else {
		p.watch.Healed()
	}

	if healed != nil {
		p.problems.NoteFailedHeal(&t.Record, healed)
	}
	if healed != nil || t.Unsettled {
		return
	}

	done := p.waiting("the services to recover")
	outcome := p.watch.Recover(ctx, t.Number)
	done()

	for _, d := range outcome.Damage {
		p.console.Say("check %q failed, but later requests are correct, so the run continues: %s", d.Check, humanize.Printable(d.Brief()))
	}

	switch {
	case len(outcome.Damage) > 0:
	case outcome.Recovered && outcome.Observed:
		p.console.Say("back to baseline %v after #%d healed", humanize.Duration(outcome.Took), t.Number)
	case outcome.Recovered:
		p.console.Say("nothing failed after #%d healed, but its target shows no activity", t.Number)
	}
	for _, trouble := range outcome.Troubles {
		p.console.Say("not recovered: %s", humanize.Printable(trouble.String())) // the verdict names the faults that may be to blame
	}
}

// Extend follows the orders of the hunt, as long as all works.
func (p *services) Extend(ctx context.Context, start time.Time) bool {
	if p.system.Guide == nil || ctx.Err() != nil || p.watch.Broken() || len(p.problems.Unhealed) > 0 {
		return false
	}

	order := p.system.Guide(application.Report{Age: p.watch.Age(), Damaged: p.watch.NewlyDamaged()})
	for order.Reach.Lived > 0 {
		baseline, age := p.watch.Reach(ctx, order.Reach)
		p.test.Schedule.End = max(p.test.Schedule.End, time.Since(start).Truncate(time.Second)) // so that a replay lasts as long
		if baseline == nil {
			return false
		}
		order = p.system.Guide(application.Report{Age: age, Baseline: baseline})
	}
	if order.Schedule == "" {
		return false
	}

	longer, err := schedule.ParseSchedule(strings.NewReader(order.Schedule))
	if err != nil {
		p.console.Say("the hunt sent an invalid schedule: %s", humanize.OneLine(err))
		return false
	}
	p.test.Schedule.Events = longer.Events
	p.test.Schedule.End = longer.End
	return true
}

func (p *services) EndSchedule(_ context.Context, result inject.Result) string {
	return application.Begun(p.test.Schedule, result.Faults).String()
}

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
