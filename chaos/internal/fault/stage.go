package fault

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"raftlab/chaos/internal/fault/chain"
	"raftlab/internal/sets"
	"raftlab/internal/virtual/bubble"
)

// stage executes the orders of one chain. Each becomes an Injection like that of a line of a schedule.
type stage struct {
	whole *Injection // the chain
	zero  time.Time  // of the history

	mu    sync.Mutex // a storm has several goroutines
	parts []*part    // in the order of their injection

	commands []Record // only the goroutine of the chain sends them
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

	s.add(parts...)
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
	if o.Timed && f.Kind.isLocal() || impact.Timers || slices.Contains([]State{Ended, Paused, Blocked}, impact.Nodes) {
		size = 1
	}

	displaces := impact.StopsProcess() || o.Timed && impact.Disk.StopsWrites()
	for nodes := range slices.Chunk(o.Nodes, size) {
		p := s.newPart(o, f, nodes)
		for _, earlier := range s.inForce() {
			if displaces && slices.Contains(earlier.Nodes, nodes[0]) {
				err = errors.Join(err, earlier.yieldTo(ctx, p))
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
		f, _, err = f.Aim(View{Members: o.Members, Leader: o.Leader}, rand.New(rand.NewPCG(o.Seed, 1)))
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

func (s *stage) add(parts ...*part) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.parts = append(s.parts, parts...)
}

func (s *stage) inForce() []*part {
	s.mu.Lock()
	defer s.mu.Unlock()
	return sets.Filter(s.parts, func(p *part) bool { return !p.healed.Load() })
}

func (s *stage) cutsAtGate() bool {
	return slices.ContainsFunc(s.parts, func(p *part) bool { return p.order.Gate != nil })
}

func (s *stage) records() (records []Record) {
	for _, p := range s.parts {
		isVoid := p.Place.Word == chain.Bare && p.To <= p.From+1 // the heal of the round has followed at once
		if !isVoid {
			records = append(records, p.Record)
		}
	}
	return append(records, s.verifiedCommands()...)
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
