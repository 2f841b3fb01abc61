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
	"raftlab/chaos/internal/wire/burst"
	"raftlab/chaos/internal/wire/steps"
	"raftlab/chaos/internal/wire/tap"
	"raftlab/chaos/schedule"
	"raftlab/harness"
	"raftlab/internal/backend/containers"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/loadgen"
)

// services is the subject of a run whose nodes are the containers of an application. A watch.Watch takes the place of the clients, the
// monitor and the final reads.
type services struct {
	*run
	system   application.System
	listener *tap.Listener
	watch    *watch.Watch            // nil before the start
	ended    containers.ExitRecorder // nil if the backend records no exits
}

// newServices makes the run show its backend and its faults a system that listens to the messages of the project, and strikes at them.
func newServices(p *run, system application.System) *services {
	system.Harmless, _ = p.harmlessLines() // checkOptions has reported the error
	system.Regression.Check = p.Schedule.Check
	if p.Schedule.Check != "" { // its baseline must have all that the hunt has seen
		system.IdleMin = max(system.IdleMin, application.Long)
	}

	atStep := func(e schedule.Event) bool { return e.Fault.Kind == fault.AtStep || e.Fault.Kind == fault.SecondCopy }
	comparesWork := system.FormerSteps != nil && system.FormerSteps.HasEffects() // a replay must have the checks of its original
	system.ListsSteps = system.IdleMin > 0 || comparesWork || slices.ContainsFunc(p.Schedule.Events, atStep)

	s := &services{run: p, system: system, listener: tap.NewListener()}
	s.system.Advise = s.advise
	p.System = tapped{System: p.System, Listener: s.listener, services: s}
	return s
}

// tapped is the system of an application during one run.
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
	defer t.services.waiting("the application to drain the burst's backlog", t.services.watch.Waits)()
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

// start waits until all services work, and learns their baseline unless the system has one.
func (p *services) start(ctx context.Context, _ *startingSystem) error {
	host, ok := p.Cluster.(containers.Host)
	if !ok {
		return fmt.Errorf("an application needs a compose project: %w", harness.ErrUnsupported)
	}
	if err := p.fitSchedule(); err != nil { // a wrong name must not cost the time of a baseline
		return err
	}

	bound := p.Bounds.Converge
	if bound == 0 && p.Pace.Recovery > 0 {
		bound = p.bounds().Converge
	}
	p.system.StartWithin = cmp.Or(p.system.StartWithin, max(watch.StartWithin, 4*p.Pace.Recovery, p.Bounds.Converge))
	p.watch = watch.New(host.Inside(), p.listener, &p.system, bound)
	if source, ok := p.Cluster.(containers.ExitRecorder); ok {
		p.ended = p.watch.FollowExits(source)
	}

	started := p.waiting("the services to start", p.watch.Waits)
	err := p.watch.AwaitStart(ctx)
	started()
	if err == nil && p.system.Baseline == nil {
		err = p.learn(ctx)
	}
	if err != nil {
		return err
	}

	p.dropJobs()
	return p.fitSchedule()
}

func (p *services) learn(ctx context.Context) error {
	p.say("the services are up; recording their baseline without faults")
	defer p.waiting("the baseline", p.watch.Waits)()
	return p.watch.Learn(ctx)
}

// dropJobs keeps faults away from the containers that have done their work.
func (p *services) dropJobs() {
	remover, ok := p.Cluster.(interface{ Remove(string) })
	for _, name := range p.watch.Jobs() {
		if ok && slices.Contains(control.Names(p.Cluster), name) {
			remover.Remove(name)
		}
	}
}

func (p *services) warmUp(ctx context.Context, config loadgen.LoadConfig) (err error) {
	if p.ended != nil {
		defer p.recordExits(ctx, p.ended)()
	}

	config.Calm = p.Schedule.Load.Calm
	if p.load, err = p.watch.StartLoad(ctx, p.Cluster, config); err != nil {
		return err
	}
	p.load.Phase(warmUp)

	defer p.waiting("the application to be healthy before the first fault", p.watch.Waits)()
	defer p.dropJobs()
	if err := p.watch.WarmUp(ctx, p.StartTimeout); ctx.Err() == nil {
		return err
	}
	return nil
}

func (p *services) untilBroken(ctx context.Context) (context.Context, context.CancelFunc) {
	return p.watch.UntilBroken(ctx)
}

func (p *services) advise(text string) {
	p.say("%s", text)
	if p.system.Guide != nil {
		p.system.Guide(application.Report{Advice: text})
	}
}

func (p *services) spared() []string { return p.watch.Outside() }

func (p *services) strike(t *scheduledFault) {
	if t.Fault.Kind == fault.AtStep {
		p.watch.StrikeAtStep()
		return
	}
	stops := t.Fault.MayRestart() || t.Fault.Kind.Type().Impact.StopsProcess()
	p.watch.Strike(t.Nodes, stops)

	if t.Fault.Kind == fault.Reset && t.event.For >= application.Long { // a hunt's second try, after a short one has met no packet
		p.watch.ProvokeTraffic(t.event.For)
	}
}

// outlast keeps no fault, because an application need not serve anybody during one.
func (*services) outlast(context.Context, *scheduledFault) {}

func (p *services) recover(ctx context.Context, t *scheduledFault, healed error) {
	if t.Fault.Kind.Type().Impact.Cut != nil {
		p.watch.HealedCut(t.event.For)
	} else {
		p.watch.Healed()
	}

	if healed != nil {
		p.noteUnhealed(t, healed)
	}
	if healed != nil || t.Unsettled {
		return
	}

	done := p.waiting("the services to recover", p.watch.Waits)
	outcome := p.watch.Recover(ctx, t.Number)
	done()

	for _, d := range outcome.Damage {
		p.say("check %q failed, but later requests are correct, so the run continues: %s", d.Check, humanize.Printable(d.Brief()))
	}

	switch {
	case len(outcome.Damage) > 0:
	case outcome.Recovered && outcome.Observed:
		p.say("back to baseline %v after #%d healed", humanize.Duration(outcome.Took), t.Number)
	case outcome.Recovered:
		p.say("nothing failed after #%d healed, but its target shows no activity", t.Number)
	}
	for _, trouble := range outcome.Troubles {
		p.say("not recovered: %s", humanize.Printable(trouble.String())) // the verdict names the faults that may be to blame
	}
}

// extend follows the orders of the hunt, as long as all works.
func (p *services) extend(ctx context.Context) bool {
	if p.system.Guide == nil || ctx.Err() != nil || p.watch.Broken() || len(p.active.unhealed) > 0 {
		return false
	}

	order := p.system.Guide(application.Report{Age: p.watch.Age(), Damaged: p.watch.NewlyDamaged()})
	for order.Reach.Lived > 0 {
		baseline, age := p.watch.Reach(ctx, order.Reach)
		p.Schedule.End = max(p.Schedule.End, time.Since(p.run.start).Truncate(time.Second)) // so that a replay lasts as long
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
		p.say("the hunt sent an invalid schedule: %s", humanize.OneLine(err))
		return false
	}
	p.Schedule.Events = longer.Events
	p.Schedule.End = longer.End
	return true
}

func (p *services) endSchedule(context.Context, time.Duration, []string) string {
	return application.Begun(p.Schedule, p.record.Faults).String()
}

func (p *services) settle(ctx context.Context) {
	defer p.waiting("the final check of the services and invariants", p.watch.Waits)()
	p.watch.Settle(ctx, p.stopLoad, p.Cluster.Start)
	p.record.Healed = &record.Healed{Problems: p.active.unhealed}
}

// stop ends the load at once, if it still runs.
func (p *services) stop(ctx context.Context) {
	if p.watch == nil {
		return
	}

	zero := time.Now()
	if p.recorder != nil {
		zero = zero.Add(-p.recorder.Now())
	}
	if p.load != nil {
		p.watch.KillLoad(p.stopLoad)
	}
	p.record.Application = p.watch.Stop(ctx, zero)
}
