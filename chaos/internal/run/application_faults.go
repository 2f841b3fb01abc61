package run

import (
	"context"
	"strings"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/run/inject"
	"raftlab/chaos/internal/wire/burst"
	"raftlab/chaos/internal/wire/steps"
	"raftlab/chaos/schedule"
	"raftlab/harness"
	"raftlab/internal/backend/containers"
)

// This file has what an application does around each fault: services is the inject.Subject here. It changes the watch, the log of problems,
// and in a hunt the schedule.

func (p *services) UntilBroken(ctx context.Context) (context.Context, context.CancelFunc) {
	return p.watch.UntilBroken(ctx)
}

func (p *services) Spared() []string { return p.watch.Outside() }

// Strike tells the watch which services a fault is about to hit.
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

// Outlast returns at once. A fault in an application is never extended, because an application need not serve requests during one.
func (*services) Outlast(context.Context, *inject.Scheduled) {}

// Recover waits until the services are back at their baseline, and prints the outcome.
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

// Extend asks the hunt for more faults, as long as all works. A hunt keeps one copy of an application for many faults, because its start is
// slow. It may first order a time without faults, to extend the baseline.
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
