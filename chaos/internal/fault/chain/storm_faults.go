package chain

import (
	"context"
	"errors"
	"slices"
	"time"

	"raftlab/internal/sets"
	"raftlab/internal/sleep"
)

// This file begins and ends the faults of a storm. Either can take seconds, as a clean stop does, so each has a goroutine.

// job is an injection or a heal in progress.
type job struct {
	occupies []string // no other job may touch the processes, disks or clocks of these nodes meanwhile
	done     chan struct{}
	then     func() // for the goroutine of the chain
}

// apart is longer than the pause of bubble.Apart, so that a new goroutine acts before the next step, and a seed repeats the run.
const apart = 150*time.Microsecond + 13

func (s *storm) startJob(occupies []string, work, then func()) {
	j := &job{occupies: occupies, done: make(chan struct{}), then: then}
	s.jobs = append(s.jobs, j)
	go func() {
		defer close(j.done)
		work()
	}()
	time.Sleep(apart)
}

func (s *storm) collectJobs() {
	s.jobs = sets.Filter(s.jobs, func(j *job) bool {
		select {
		case <-j.done:
			j.then()
			return false
		default:
			return true
		}
	})
}

// awaitJobs follows an interrupt, because Heal must know each fault.
func (s *storm) awaitJobs() {
	for len(s.jobs) > 0 {
		time.Sleep(tick)
		s.collectJobs()
	}
}

func (s *storm) isBusy(node string) bool {
	return slices.ContainsFunc(s.jobs, func(j *job) bool { return slices.Contains(j.occupies, node) })
}

func (s *storm) idle(nodes []string) []string {
	return sets.Filter(nodes, func(node string) bool { return !s.isBusy(node) })
}

// local returns the faults in force at processes, disks and clocks.
func (s *storm) local() []*Injection {
	return sets.Filter(s.inForce, func(f *Injection) bool { return f.Bars != nil })
}

// beginFault leaves out the nodes that cannot have the fault now.
func (s *storm) beginFault(ctx context.Context, step Step, nodes []string) bool {
	var occupies []string
	if s.IsLocal(step) {
		nodes = s.freeFor(ctx, step, nodes)
		occupies = nodes
	}
	if len(nodes) == 0 || ctx.Err() != nil {
		return false
	}

	o := s.complete(Order{Step: step, Nodes: nodes, Seed: s.random.Uint64()})
	if step.AtDisk() {
		limit := s.endOf(step) - s.now()
		waiting, disarm := context.WithCancel(ctx)
		s.armed[nodes[0]] = disarm
		o.Meanwhile = func(struck func() bool) { await(waiting, limit, struck) }
	}

	s.noteOpenLinks()
	item := s.item()
	var begun []*Injection
	var err error
	s.startJob(occupies, func() { begun, err = s.Inject(ctx, o) }, func() {
		begun = sets.Filter(begun, func(f *Injection) bool { return len(f.Nodes) > 0 }) // a disk call may not have come
		s.inForce = append(s.inForce, begun...)
		s.setMet(item, len(begun) > 0)
		s.fail(err)

		for _, f := range begun {
			s.noteFault(step, f)
			if f.State == Ended { // the next process does not lead
				delete(s.latest, f.Nodes[0])
			}
			s.atEndOf(step, func() { s.endFault(ctx, f) })
		}
	})
	return true
}

func (s *storm) freeFor(ctx context.Context, step Step, nodes []string) []string {
	if (step.Does == Kill || step.Does == Power) && !step.AtDisk() {
		s.disarm(nodes)
	}
	nodes = s.idle(nodes)
	s.requireRunning(ctx, nodes)

	return sets.Filter(without(nodes, s.killed()...), func(node string) bool {
		isBarred := slices.ContainsFunc(hitting(s.local(), []string{node}), func(f *Injection) bool { return f.Bars(step) })
		return !isBarred && !s.ended(ctx, node)
	})
}

// disarm gives up the faults that still wait for a disk call of these nodes.
func (s *storm) disarm(nodes []string) {
	for _, node := range nodes {
		if giveUp, isArmed := s.armed[node]; isArmed {
			giveUp()
			delete(s.armed, node)
			time.Sleep(apart)
		}
	}
	s.collectJobs()
}

func (s *storm) noteFault(step Step, f *Injection) {
	e := Event{What: step.Does, Node: f.Nodes[0], File: f.File, Count: step.Nth, When: f.When}
	if step.NamesType() {
		e.What = Injected
		e.Fault = f.Name
	}
	s.note(e)
}

// endFault heals the faults of a dead process together, when the fault ends that has killed it. Otherwise, each would start the node.
func (s *storm) endFault(ctx context.Context, f *Injection) {
	switch {
	case !slices.Contains(s.inForce, f):
	case f.Bars == nil:
		s.startHeal(ctx, nil, f)
	case s.isBusy(f.Nodes[0]):
		s.at(s.now()+tick, func() { s.endFault(ctx, f) })
	case f.State == Ended:
		ofProcess := sets.Filter(hitting(s.local(), f.Nodes), func(other *Injection) bool { return !other.Outlasts })
		s.startHeal(ctx, f.Nodes, ofProcess...)
	case f.Word == Fail: // its disk works again, and a heal would keep further faults away while it waits for an exit
		if next := s.now() + asking; next < s.end {
			s.at(next, func() { s.endFault(ctx, f) })
		}
	case f.Outlasts, !slices.Contains(s.killed(), f.Nodes[0]):
		s.startHeal(ctx, f.Nodes, f)
	}
}

// startHeal is like Chain.end.
func (s *storm) startHeal(ctx context.Context, occupies []string, faults ...*Injection) {
	var err error
	heal := func() {
		for _, f := range slices.Backward(faults) {
			err = errors.Join(err, f.Heal(ctx))
		}
	}

	s.startJob(occupies, heal, func() {
		s.fail(err)
		if err == nil {
			s.retire(faults...)
		}
	})
}

func (s *storm) beginCut(ctx context.Context, step Step, node string) bool {
	added := cut{word: step.Does, node: node}
	if step.At != "" {
		added.peer = s.counterpart(ctx, step)
		if added.peer == "" || added.peer == node {
			return false
		}
	}
	if slices.Contains(s.cuts, added) {
		return false
	}

	s.linked = slices.DeleteFunc(s.linked, touching(node))
	s.cuts = append(s.cuts, added)
	s.applyCuts(ctx)
	s.note(Event{What: step.Does, Node: node, Peer: added.peer})

	s.atEndOf(step, func() {
		s.cuts = slices.DeleteFunc(s.cuts, func(other cut) bool { return other == added })
		s.applyCuts(ctx)
		sleep.For(ctx, apart)
	})
	return true
}
