package fault

import (
	"context"
	"fmt"
	"sync/atomic"

	"raftlab/chaos/internal/fault/chain"
)

// part is one fault of a chain.
type part struct {
	Injection
	stage    *stage
	observed bool
	healed   atomic.Bool
}

func (p *part) inject(ctx context.Context) error {
	p.From = p.stage.now()
	err := p.Inject(context.WithoutCancel(ctx))
	p.InForce = p.stage.now()
	if err != nil && p.hasLostTarget(ctx) {
		return nil
	}
	if err != nil || p.order.Timed && p.Fault.Kind == Command { // a storm does not wait for its success
		return err
	}
	return p.Hold(ctx, 0)
}

// injectByTrap leaves no record if the disk call does not come.
func (p *part) injectByTrap(ctx context.Context) (*chain.Injection, error) {
	spared := &chain.Injection{State: chain.Over, Heal: func(context.Context) error { return nil }}
	err := p.Inject(ctx)
	if err != nil {
		p.endCauses()
		return spared, err
	}

	p.order.Meanwhile(func() bool { return p.trap.Sprung().Name != "" })
	spared.Calls = p.trap.Disarm()
	spared.Seen = p.trap.Seen()
	call := p.trap.Sprung()
	if call.Name == "" {
		p.endCauses()
		return spared, nil
	}

	p.stage.add(p)
	p.From = call.At.Sub(p.stage.zero)
	p.InForce = p.From
	p.Brief = false // the fault has met its call, so the disk must have counted it
	p.Place.When = fmt.Sprintf("at disk call %d of its %s (%s of %s)", p.order.Nth, p.order.At, call.Name, call.File)
	if p.order.Timed || p.order.AwaitsDue() {
		p.Place.When = fmt.Sprintf("at the %s of %s", call.Name, call.File)
	}

	answer := p.answer(ctx)
	answer.File = call.File
	answer.Seen = spared.Seen
	return answer, p.observe(ctx)
}

// answer tells the chain what the fault has done.
func (p *part) answer(ctx context.Context) *chain.Injection {
	answer := &chain.Injection{
		Word: p.order.Does, Name: p.Name(), Nodes: p.Nodes, Peers: p.order.Peers, When: p.Place.When,
		State: p.state(ctx), Cut: p.Effect.Cut, Restarts: p.Fault.MayRestart(), Heal: p.heal,
	}
	if p.Fault.Kind.isLocal() {
		answer.Bars = p.bars
		answer.Outlasts = outlastsProcess(p.Cluster, p.order.Step)
	}

	switch action := p.action.(type) {
	case *crash:
		answer.File, answer.Torn = action.stop.result(p.Nodes[0])
	case *powerCut:
		answer.File, answer.Torn = action.stop.result(p.Nodes[0])
	}
	return answer
}

func (p *part) state(ctx context.Context) chain.State {
	impact := p.Fault.Kind.Type().Impact
	failsOneCall := p.order.Does == chain.Fail

	switch {
	case len(p.order.Peers) > 0: // the chain knows its cuts
		return chain.Working
	case failsOneCall && p.order.Timed: // the storm notices an exit, and the heal waits for one
		return chain.Working
	case impact.Nodes == Restarting, impact.Members != Unchanged, failsOneCall && !p.ends(ctx):
		return chain.Over
	case impact.Nodes == Blocked, impact.Disk.FailsCalls() && !failsOneCall:
		return chain.Blocked
	case impact.Nodes == Ended && p.ends(ctx):
		return chain.Ended
	case impact.Nodes == Paused:
		return chain.Paused
	case impact.Nodes == Isolated && p.Effect.Loses(p.Nodes[0], p.Members):
		return chain.Isolated
	case len(p.Effect.Cut) > 0, len(p.AtWorst().Down) > 0:
		return chain.Impaired
	case impact.Timers:
		return chain.Mistimed
	}
	return chain.Working
}

// ends reports whether the process ends soon. A disk reports a power cut before the backend sees the exit.
func (p *part) ends(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, endTime(DiskError))
	defer cancel()
	_, err := awaitExit(ctx, &p.Injection, p.Nodes[0])
	return err == nil
}

// yieldTo precedes a fault that stops the process or sets its disk, and may take the evidence of p with it.
func (p *part) yieldTo(ctx context.Context, next *part) error {
	livesInProcess := p.order.NamesType() && !p.Fault.BreaksDisk() && next.Fault.Kind.Excludes(p.Fault.Kind)
	replacesDisk := next.Fault.Kind.DiskHarm().StopsWrites() && next.order.Does != chain.Fail

	switch {
	case !p.Fault.Kind.isLocal(), p.Fault.HitsClients(), outlastsProcess(p.Cluster, p.order.Step):
		return nil
	case livesInProcess, p.Fault.Kind == Pause, p.Fault.Kind.DiskHarm() == SlowSyncs && replacesDisk:
		return p.heal(ctx)
	}
	return p.observe(ctx)
}

func (p *part) observe(ctx context.Context) error {
	if p.observed {
		return nil
	}
	p.observed = true
	return p.Observe(ctx)
}

func (p *part) heal(ctx context.Context) error {
	if p.healed.Load() {
		return nil
	}

	ctx = context.WithoutCancel(ctx)
	_ = p.observe(ctx) // Verify says which observation it lacks

	p.To = max(p.stage.now(), p.From+1)
	isMoot := p.hasLostTarget(ctx)
	err := p.Heal(ctx)
	if err != nil && !p.Fault.MayRestart() && p.hasLostTarget(ctx) { // the fault has ended with the process
		isMoot = true
		err = nil
	}
	p.HealedAt = max(p.stage.now(), p.To)
	p.healed.Store(err == nil)
	p.Unhealed = err != nil

	p.down = p.stage.downDuring(ctx, p)
	if p.Verify().Outcome != Verified && isMoot && err == nil {
		p.Evidence = (&Findings{unmet: []string{p.Nodes[0] + " exited unexpectedly"}}).evidence()
	}
	return err
}
