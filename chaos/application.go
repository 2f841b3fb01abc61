package chaos

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"raftlab/chaos/fault"
	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/verdict"
	"raftlab/harness"
	"raftlab/internal/containers"
)

// This file has the steps in which the run of an application differs from that of a cluster. Each container is a node, and an
// application.Watch takes the place of the clients, the monitor and the final reads.

func isApplication(s harness.System) bool {
	_, is := harness.Capability[*application.System](s)
	return is
}

// startPatience is the default time in which the services of an application must work after their start.
const startPatience = 2 * time.Minute

// awaitApplication waits until all services work.
func (p *run) awaitApplication(ctx context.Context) error {
	system, _ := harness.Capability[*application.System](p.System)
	host, ok := p.Cluster.(containers.Host)
	if !ok {
		return fmt.Errorf("an application needs a compose project: %w", harness.ErrUnsupported)
	}
	bound := p.Bounds.Converge
	if bound == 0 && p.Pace.Recovery > 0 {
		bound = p.bounds().Converge
	}
	p.app = application.New(host.Inside(), system, bound)
	defer p.waiting("the services to start", p.app.Waits)()
	defer p.dropJobs()
	return p.app.AwaitStart(ctx, max(startPatience, 4*p.Pace.Recovery, p.Bounds.Converge))
}

// dropJobs keeps faults away from the containers that have done their work.
func (p *run) dropJobs() {
	for _, name := range p.app.Jobs() {
		if c, ok := p.Cluster.(interface{ Remove(string) }); ok && slices.Contains(harness.Names(p.Cluster), name) {
			c.Remove(name)
		}
	}
}

func (p *run) startApplicationLoad(ctx context.Context, config harness.LoadConfig) (err error) {
	if p.load, err = p.app.StartLoad(ctx, p.Cluster, config); err != nil {
		return err
	}
	p.load.Phase(warmUp)
	defer p.waiting("the application to work before the first fault", p.app.Waits)()
	defer p.dropJobs()
	if err := p.app.WarmUp(ctx, p.StartTimeout); ctx.Err() == nil {
		return err
	}
	return nil
}

// untilBroken returns a context that ends when the application has failed.
func (p *run) untilBroken(ctx context.Context) (context.Context, context.CancelFunc) {
	if p.app == nil {
		return context.WithCancel(ctx)
	}
	return p.app.UntilBroken(ctx)
}

func (p *run) tellStrike(f fault.Record) {
	switch {
	case p.app == nil:
	case f.Fault.MayRestart() || f.Fault.Kind.Type().Impact.StopsProcess():
		p.app.Strike(f.Nodes)
	default:
		p.app.Strike(nil)
	}
}

// awaitServices waits after a heal until all works that worked before.
func (p *run) awaitServices(ctx context.Context, number int) {
	defer p.waiting("the services to work again", p.app.Waits)()
	took, troubles, decided := p.app.Recover(ctx, number)
	if decided && len(troubles) == 0 {
		p.say("all worked again %v after the heal of #%d", humanize.Duration(took), number)
	}
	for _, t := range troubles {
		p.say("not recovered: %s", humanize.Printable(t.String())) // the verdict names the faults that may be to blame
	}
}

func (p *run) settleApplication(ctx context.Context) {
	done := p.waiting("the services to work and the invariants to hold", p.app.Waits)
	p.app.Settle(ctx, p.stopLoad, p.Cluster.Start)
	done()
	if len(p.Schedule.Events) == 0 { // for the faults of a hunt
		p.app.FindLinks(ctx)
	}
	p.record.Healed, p.record.Interrupted = &verdict.Healed{Problems: p.active.unhealed}, ctx.Err() != nil
}

// stopApplication ends the load at once, if it still runs, and adds to the record what the Watch has seen.
func (p *run) stopApplication(ctx context.Context) {
	if p.app == nil {
		return
	}
	var now time.Duration
	if p.recorder != nil {
		now = p.recorder.Now()
	}
	zero := time.Now().Add(-now)
	if p.load != nil {
		p.app.KillLoad(p.stopLoad)
	}
	p.record.Application = p.app.Stop(ctx, zero)
}

// noteHealthy remembers the services beside a cluster that pass a health check before the faults.
func (p *run) noteHealthy(ctx context.Context) (err error) {
	if host, ok := p.Cluster.(containers.Host); ok && len(p.Schedule.Events) > 0 {
		p.healthy, err = application.Healthy(ctx, host.Inside(), harness.Services(p.Cluster))
	}
	return err
}

// awaitHealthy waits until these services pass their checks again.
func (p *run) awaitHealthy(ctx context.Context) {
	if len(p.healthy) == 0 {
		return
	}
	bound := cmp.Or(p.Bounds.Converge, max(Bounds{}.Or(0, harness.Pace{}).Converge, p.Pace.Recovery)) // the nodes have recovered already
	defer p.waiting(fmt.Sprintf("the health checks of %s, at most %v", humanize.List(p.healthy), bound), nil)()
	p.record.Beside = application.AwaitHealthy(ctx, p.Cluster.(containers.Host).Inside(), p.healthy, bound, time.Now().Add(-p.recorder.Now()))
}
