package chain

import (
	"cmp"
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"raftlab/internal/harness/control"
	"raftlab/internal/sets"
	"raftlab/internal/sleep"
)

// storm executes a sequence of timed steps. They wait for nothing that the store does, so they overlap, and no progress is required.
// A step that is impossible at its time is left out: its node is dead or has a conflicting fault, or it would remove the last voter.
// That doesn't make the round inconclusive, which counts if one of its faults is verified.
type storm struct {
	// The state of the current storm.
	random *rand.Rand
	agenda *agenda
	jobs   jobs
	load   *stormLoad
	armed  map[string]context.CancelFunc // by node: ends the wait of its latest fault for a disk call

	isLocal   func(Step) bool // see Config.IsLocal
	journal   *journal
	view      *view
	clients   *clients
	faults    *faults
	network   *network
	members   *members
	processes *processes
	observer  *observer
	commands  *commands
	resizer   *resizer
}

// run returns when the last step has ended. The faults without a duration stay in force.
func (s *storm) run(ctx context.Context, timed []Step, seed uint64) {
	j := s.journal
	j.round.Openings = append(j.round.Openings, s.opening())

	began := j.now()
	s.random = rand.New(rand.NewPCG(seed, 0))
	s.agenda = &agenda{began: began}
	s.armed = map[string]context.CancelFunc{}
	s.load = &stormLoad{nil, s.random, s.agenda, j, s.view, s.clients, s.faults, s.processes, s.observer}

	for _, step := range timed {
		s.agenda.atStartOf(step, func() {
			item := j.beginItem()
			j.round.Met[item] = s.begin(ctx, step)
		})
	}
	s.watch(ctx)

	for ctx.Err() == nil && (len(s.agenda.appointments) > 0 || len(s.jobs.running) > 0) {
		s.jobs.collect()
		s.keepAppointments(ctx)
		s.load.readBack(ctx)
		sleep.For(ctx, tick)
	}

	s.jobs.await()
	if s.clients.dismissed {
		s.clients.direct(ctx)
	}
	j.round.Storms = append(j.round.Storms, control.Interval{From: began, To: j.now()})
}

// opening describes the situation in which the storm begins.
func (s *storm) opening() Opening {
	isCutOff := func(letter Word) bool {
		return slices.Contains(s.network.cuts, cut{word: Cut, node: s.view.named[letter]})
	}
	o := Opening{CutOff: sets.Filter(letters, isCutOff)}
	for _, letter := range letters {
		if node, isNamed := s.view.named[letter]; isNamed && node == s.view.leader {
			o.Leader = letter
		}
	}
	return o
}

// keepAppointments does all that is due.
func (s *storm) keepAppointments(ctx context.Context) {
	for now := s.journal.now(); ctx.Err() == nil; {
		next := s.agenda.take(now, false)
		if next.do == nil {
			return
		}

		next.do()
		if s.processes.cluster.Backend() != "virtual" && !next.isSteady {
			s.waitForLab(ctx, next.at)
			now = s.journal.now()
		}
	}
}

// waitForLab stops the storm's clock from the time at which an appointment was due until its jobs are done. Only the steady load goes on.
// In real time, the lab can need seconds to inject or heal a fault. Without this wait, a storm would be over before its first faults are in
// force, and the lab agent would start in a container that another fault is killing.
func (s *storm) waitForLab(ctx context.Context, due time.Duration) {
	for {
		now := s.journal.now()
		s.agenda.postpone(now - due)
		due = now
		if !s.jobs.collect() || ctx.Err() != nil {
			return
		}

		if next := s.agenda.take(now, true); next.do != nil {
			next.do()
		}
		s.load.readBack(ctx)
		sleep.For(ctx, tick)
	}
}

// watch follows the leader throughout the storm, and notices a node that exits by itself.
func (s *storm) watch(ctx context.Context) {
	s.observer.followMonitor()
	s.processes.requireRunning(ctx, s.view.except(s.jobs.busy()...)...)
	s.agenda.beforeEnd(s.journal.now()+s.network.arrival(), func() { s.watch(ctx) })
}

// begin starts a step, and reports whether it was possible.
func (s *storm) begin(ctx context.Context, step Step) bool {
	if step.Does == Start {
		return s.view.newNode() == "" && s.resizer.startEmpty(ctx)
	}

	nodes := s.processes.nodesOf(ctx, step.Node)
	if len(nodes) == 0 {
		return false
	}

	s.noteHit(step.Node, nodes[0])
	if step.Node == TheLeader && !(Item{Load, Write, Read, Compact}).Has(step.Does) {
		s.view.named[TheFormer] = s.view.leader
	}

	switch step.Does {
	case Load:
		s.load.begin(ctx, step)
		return true
	case Write, Read:
		return s.load.burst(ctx, step, nodes...)
	case Compact:
		return s.askForSnapshot(ctx, nodes[0])
	case Add, Learner, Remove, Transfer:
		return s.giveCommand(ctx, step, nodes[0])

	case Cut, Deaf, Mute:
		return s.beginCut(ctx, step, nodes[0])
	case Link:
		return s.network.openLink(ctx, nodes[0], s.peerOf(ctx, step))
	case Lose:
		return s.network.drop(ctx, nodes)
	case Throttle:
		s.network.throttle(smallBuffer)
		s.agenda.atEndOf(step, func() { s.network.throttle(0) })
		return true
	}
	return s.beginFault(ctx, step, nodes)
}

// noteHit records the letter of the node that a role has stood for in the current step.
func (s *storm) noteHit(role Word, node string) {
	letter := s.view.letterOf(node)
	if letter == "" || !(Item{TheLeader, TheFormer, AFollower}).Has(role) {
		return
	}

	round := s.journal.round
	if round.Hit == nil {
		round.Hit = map[int]Word{}
	}
	round.Hit[s.journal.item()] = letter
}

// peerOf returns the node after the @ of a step, or else the leader. It is empty if the cluster has no such node.
func (s *storm) peerOf(ctx context.Context, step Step) string {
	return cmp.Or(s.processes.nodesOf(ctx, step.peer())...)
}
