package fault

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"raftlab/chaos/internal/chain"
	"raftlab/internal/sets"
	"raftlab/internal/virtual/bubble"
)

// stage executes the orders of one chain. Each becomes an Injection like that of a line of a schedule.
type stage struct {
	whole *Injection // the chain
	zero  time.Time  // of the history
	parts []*part    // in the order of their injection
}

// part is one fault of a chain.
type part struct {
	Injection
	stage    *stage
	observed bool
	healed   bool
}

func (s *stage) now() time.Duration { return time.Since(s.zero) }

// inject implements chain.Config.Inject.
func (s *stage) inject(ctx context.Context, o chain.Order) (answers []*chain.Injection, _ error) {
	uncancelled := context.WithoutCancel(ctx)
	parts, err := s.prepare(uncancelled, o)
	if err != nil {
		return nil, err
	}
	if o.AtDisk() {
		answer, err := parts[0].injectByTrap(uncancelled)
		return []*chain.Injection{answer}, err
	}

	s.parts = append(s.parts, parts...)
	err = injectAtOnce(ctx, parts, o.Meanwhile)
	for _, p := range parts {
		answers = append(answers, p.answer(uncancelled))
	}
	return answers, err
}

// prepare gives each node a part of its own if the chain may heal it alone.
func (s *stage) prepare(ctx context.Context, o chain.Order) (parts []*part, _ error) {
	f, err := s.faultFor(o)
	if err != nil {
		return nil, err
	}

	size := len(o.Nodes)
	impact := f.Kind.Type().Impact
	if impact.Timers || slices.Contains([]State{Ended, Paused, Blocked}, impact.Nodes) {
		size = 1
	}

	for nodes := range slices.Chunk(o.Nodes, size) {
		p := s.newPart(o, f, nodes)
		for _, earlier := range s.inForce() { // the evidence of a fault may end with its process
			if impact.StopsProcess() && len(earlier.Effect.Cut) == 0 && slices.Equal(earlier.Nodes, nodes) {
				err = errors.Join(err, earlier.observe(ctx))
			}
		}
		err = errors.Join(err, p.Prepare(ctx))
		parts = append(parts, p)
	}
	return parts, err
}

func (s *stage) faultFor(o chain.Order) (_ Fault, err error) {
	f, _ := s.whole.Fault.faultOf(o.Step)
	f.Target = Named(o.Nodes)

	switch {
	case o.NamesType():
		f, _, err = f.Aim(View{Members: o.Members, Leader: o.Leader}, s.whole.Random)
		return f, cmp.Or(err, f.Fits(o.Nodes, o.Members))
	case len(o.Peers) > 0 && len(o.Peers)+len(o.Nodes) < len(o.Members):
		return f.with(fromParam.Name, string(Named(o.Peers))), nil
	case f.atCall():
		return f.with("nth", strconv.Itoa(o.Call)), nil
	}
	return f, nil
}

func (s *stage) newPart(o chain.Order, f Fault, nodes []string) *part {
	f.Target = Named(nodes)
	whole := s.whole
	p := &part{stage: s, Injection: Injection{
		Record: Record{
			Number: whole.Number, Fault: f, Text: f.String(), Nodes: nodes, Leader: o.Leader, Brief: true,
			Place: chain.Place{Round: o.Round, Word: o.Does, When: o.When},
		},
		Cluster: whole.Cluster, System: whole.System, Commands: whole.Commands, Front: whole.Front, Load: whole.Load, Patience: whole.Patience,
		Random: rand.New(rand.NewPCG(o.Seed, 0)), order: o,
	}}

	var others Effect
	for _, other := range s.inForce() {
		others = others.And(other.Effect)
	}
	p.SetEffects(o.Members, others)

	// The chain may stop the nodes beside such a fault, and notices if one ends by itself.
	if o.AtDisk() || !f.Kind.Type().Impact.StopsProcess() {
		p.Seen.HeldBefore = nodes
		p.Seen.HeldAfter = nodes
	}
	return p
}

func (s *stage) inForce() []*part {
	return sets.Filter(s.parts, func(p *part) bool { return !p.healed })
}

// records is never nil, which tells it from the record of an earlier release.
func (s *stage) records() []Record {
	records := []Record{}
	for _, p := range s.parts {
		records = append(records, p.Record)
	}
	return append(records, s.commands()...)
}

func (s *stage) commands() []Record {
	return sets.Filter(s.whole.partsFromEvents(), func(r Record) bool { return isCommand(r.Place.Word) })
}

// injectAtOnce returns when all parts are in force. `meanwhile` may be nil.
func injectAtOnce(ctx context.Context, parts []*part, meanwhile func(struck func() bool)) error {
	if len(parts) == 1 && meanwhile == nil {
		return parts[0].inject(ctx)
	}

	errs := make([]error, len(parts))
	var done atomic.Int32
	var injecting sync.WaitGroup
	for n, p := range parts {
		injecting.Go(func() {
			bubble.Apart(p.Cluster, "part", p.Nodes)
			errs[n] = p.inject(ctx)
			done.Add(1)
		})
	}

	if meanwhile != nil {
		meanwhile(func() bool { return int(done.Load()) == len(parts) })
	}
	injecting.Wait()
	return errors.Join(errs...)
}

func (p *part) inject(ctx context.Context) error {
	p.From = p.stage.now()
	err := p.Inject(context.WithoutCancel(ctx))
	p.InForce = p.stage.now()
	if err != nil {
		return err
	}
	return p.Hold(ctx, 0)
}

// injectByTrap leaves no record if the disk call does not come.
func (p *part) injectByTrap(ctx context.Context) (*chain.Injection, error) {
	spared := &chain.Injection{State: chain.Over, Heal: func(context.Context) error { return nil }}
	err := p.Inject(ctx)
	if err != nil {
		return spared, err
	}

	p.order.Meanwhile(func() bool { return p.trap.Sprung().Name != "" })
	spared.Calls = p.trap.Disarm()
	call := p.trap.Sprung()
	if call.Name == "" {
		return spared, nil
	}

	p.stage.parts = append(p.stage.parts, p)
	p.From = call.At.Sub(p.stage.zero)
	p.InForce = p.From
	p.Brief = false // the fault has met its call, so the disk must have counted it
	p.Place.When = fmt.Sprintf("at disk call %d of its %s (%s of %s)", p.order.Nth, p.order.At, call.Name, call.File)

	answer := p.answer(ctx)
	answer.File = call.File
	return answer, p.observe(ctx)
}

// answer tells the chain what the fault has done.
func (p *part) answer(ctx context.Context) *chain.Injection {
	answer := &chain.Injection{
		Word: p.order.Does, Name: p.Name(), Nodes: p.Nodes, Peers: p.order.Peers, When: p.Place.When,
		State: p.state(ctx), Cut: p.Effect.Cut, MayEnd: p.Fault.MayRestart(), Heal: p.heal,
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
	case impact.Nodes == Restarting, impact.Members != Unchanged, failsOneCall && !p.ends(ctx):
		return chain.Over
	case impact.Nodes == Blocked, p.Fault.Kind == DiskFilled, p.Fault.Kind == DiskError && !failsOneCall:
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

func (p *part) observe(ctx context.Context) error {
	if p.observed {
		return nil
	}
	p.observed = true
	return p.Observe(ctx)
}

func (p *part) heal(ctx context.Context) error {
	ctx = context.WithoutCancel(ctx)
	_ = p.observe(ctx) // Verify says which observation it lacks

	p.To = max(p.stage.now(), p.From+1)
	err := p.Heal(ctx)
	p.HealedAt = max(p.stage.now(), p.To)
	p.healed = err == nil
	p.Unhealed = err != nil

	p.Verify()
	return err
}
