package chain

import (
	"context"
	"errors"
	"slices"
	"time"

	"raftlab/internal/sets"
	"raftlab/internal/sleep"
)

// This file begins and ends the faults of a storm. Each injection and heal is a job, except those of cuts. Of the storm's own state, it
// changes the jobs, the agenda and `armed`.

// beginFault injects a fault at those of the nodes that can have it now, and enters its heal in the agenda.
func (s *storm) beginFault(ctx context.Context, step Step, nodes group) bool {
	var occupies group
	if s.isLocal(step) {
		nodes = s.freeFor(ctx, step, nodes)
		occupies = nodes
	}
	if len(nodes) == 0 || ctx.Err() != nil {
		return false
	}

	o := s.faults.prepare(Order{Step: step, Nodes: nodes, Seed: s.random.Uint64()})
	if step.AtDisk() {
		limit := s.agenda.endOf(step) - s.journal.now()
		waiting, disarm := context.WithCancel(ctx)
		s.armed[nodes[0]] = disarm
		o.Meanwhile = func(hit func() bool) { await(waiting, limit, hit) }
	}

	item := s.journal.item()
	var begun []*Injection
	var err error
	s.jobs.start(occupies, func() { begun, err = s.faults.inject(ctx, o) }, func() {
		begun = sets.Filter(begun, func(f *Injection) bool { return len(f.Nodes) > 0 }) // a disk call may not have come
		s.faults.add(begun, err)
		s.journal.round.Met[item] = len(begun) > 0

		for _, f := range begun {
			s.noteFault(step, f)
			if f.State == Ended { // its last status may claim a leadership that the next process doesn't have
				s.observer.forget(f.Nodes[0])
			}
			s.agenda.atEndOf(step, func() { s.endFault(ctx, f) })
		}
	})
	return true
}

// freeFor returns those of the nodes that are running, not busy, and without a fault that cannot be combined with the step's.
func (s *storm) freeFor(ctx context.Context, step Step, nodes group) group {
	if (step.Does == Kill || step.Does == Power) && !step.AtDisk() {
		s.disarm(nodes)
	}
	nodes = without(nodes, s.jobs.busy()...)
	s.processes.requireRunning(ctx, nodes...)

	return sets.Filter(without(nodes, s.faults.killed()...), func(node string) bool {
		isBarred := slices.ContainsFunc(s.faults.localAt(node), func(f *Injection) bool { return f.Bars(step) })
		return !isBarred && !s.processes.hasExited(ctx, node)
	})
}

// disarm gives up the faults that are still waiting for a disk call of these nodes.
func (s *storm) disarm(nodes group) {
	for _, node := range nodes {
		if giveUp, isArmed := s.armed[node]; isArmed {
			giveUp()
			delete(s.armed, node)
			time.Sleep(apart)
		}
	}
	s.jobs.collect()
}

func (s *storm) noteFault(step Step, f *Injection) {
	e := Event{What: step.Does, Node: f.Nodes[0], File: f.File, Count: step.Nth, When: f.When}
	if step.NamesType() {
		e.What = Injected
		e.Fault = f.Name
	}
	s.journal.note(e)
}

// endFault heals a fault whose time is over. The faults of a dead process wait for the heal of the one that killed it, because otherwise
// each would restart the node.
func (s *storm) endFault(ctx context.Context, f *Injection) {
	retry := func() { s.endFault(ctx, f) }

	switch {
	case !slices.Contains(s.faults.inForce, f):
	case f.Bars == nil: // it isn't local
		s.startHeal(ctx, nil, f)
	case s.jobs.busy().has(f.Nodes[0]):
		s.agenda.at(s.journal.now()+tick, retry)
	case f.State == Ended:
		ofProcess := sets.Filter(s.faults.localAt(f.Nodes...), func(other *Injection) bool { return !other.Outlasts })
		s.startHeal(ctx, f.Nodes, ofProcess...)
	case f.Word == Fail: // the disk already works again, and a heal would keep the node busy while it waits for an exit
		s.agenda.beforeEnd(s.journal.now()+asking, retry)
	case f.Outlasts, !s.faults.killed().has(f.Nodes[0]):
		s.startHeal(ctx, f.Nodes, f)
	}
}

// startHeal heals faults in a job, the latest first.
func (s *storm) startHeal(ctx context.Context, occupies group, some ...*Injection) {
	var err error
	heal := func() {
		for _, f := range slices.Backward(some) {
			err = errors.Join(err, f.Heal(ctx))
		}
	}
	s.jobs.start(occupies, heal, func() { s.faults.retire(err, some...) })
}

// beginCut isolates a node. In a storm, cut:b@c cuts just the link between these two nodes, and so do deaf and mute.
func (s *storm) beginCut(ctx context.Context, step Step, node string) bool {
	added := cut{word: step.Does, node: node}
	if step.At != "" {
		added.peer = s.peerOf(ctx, step)
		if added.peer == "" || added.peer == node {
			return false
		}
	}
	if slices.Contains(s.network.cuts, added) {
		return false
	}

	s.network.addCut(added)
	s.network.applyCuts(ctx)
	s.journal.note(Event{What: step.Does, Node: node, Peer: added.peer})

	s.agenda.atEndOf(step, func() {
		s.network.removeCuts(ctx, func(other cut) bool { return other == added })
		sleep.For(ctx, apart)
	})
	return true
}
