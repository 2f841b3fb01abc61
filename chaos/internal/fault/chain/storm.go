package chain

import (
	"cmp"
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"raftlab/chaos/internal/fault/operator"
	"raftlab/internal/harness/control"
	"raftlab/internal/sets"
	"raftlab/internal/sleep"
)

// storm executes a row of timed steps. It waits for nothing that the store does, and demands no progress.
// Only the goroutine of the chain uses it.
type storm struct {
	*Chain
	random     *rand.Rand
	began, end time.Duration // on the clock of the history; postpone moves them

	agenda []appointment // the earliest first
	jobs   []*job
	armed  map[string]context.CancelFunc // by node: ends the wait of its latest fault for a disk call
	open   batch                         // the operations without an answer
}

type appointment struct {
	at time.Duration
	do func()
	// isSteady marks an operation of the load for all nodes, which is never postponed.
	isSteady bool
}

// runStorm returns when the last step has ended. The faults without a length stay in force.
func (c *Chain) runStorm(ctx context.Context, steps []Step) {
	c.leaveReigns(ctx)
	c.round().Openings = append(c.round().Openings, c.opening())

	began := c.now()
	s := &storm{Chain: c, random: rand.New(rand.NewPCG(c.Random.Uint64(), 0)), began: began, armed: map[string]context.CancelFunc{}}
	for _, step := range steps {
		s.end = max(s.end, s.began+step.Begins+step.Lasts)
		s.at(s.began+step.Begins, func() {
			c.beginItem()
			s.setMet(s.item(), s.begin(ctx, step))
		})
	}
	s.watch(ctx)

	for ctx.Err() == nil && (len(s.agenda) > 0 || len(s.jobs) > 0) {
		s.collectJobs()
		s.keepAppointments(ctx)
		s.readBack(ctx)
		sleep.For(ctx, tick)
	}

	s.awaitJobs()
	if c.clients.dismissed {
		c.directClients(ctx)
	}
	c.round().Storms = append(c.round().Storms, control.Interval{From: began, To: c.now()})
}

func (c *Chain) opening() (o Opening) {
	for _, letter := range letters {
		node, isNamed := c.named[letter]
		if isNamed && node == c.leader {
			o.Leader = letter
		}
		if slices.Contains(c.cuts, cut{word: Cut, node: node}) {
			o.CutOff = append(o.CutOff, letter)
		}
	}
	return o
}

func (s *storm) at(at time.Duration, do func()) { s.enter(appointment{at: at, do: do}) }

func (s *storm) enter(a appointment) {
	place := len(s.agenda)
	for place > 0 && s.agenda[place-1].at > a.at {
		place--
	}
	s.agenda = slices.Insert(s.agenda, place, a)
}

// atEndOf does nothing for a step without a length.
func (s *storm) atEndOf(step Step, do func()) {
	if step.Lasts > 0 {
		s.at(s.endOf(step), do)
	}
}

func (s *storm) endOf(step Step) time.Duration {
	if step.Lasts == 0 {
		return s.end
	}
	return s.began + step.Begins + step.Lasts
}

func (s *storm) keepAppointments(ctx context.Context) {
	for now := s.now(); ctx.Err() == nil && len(s.agenda) > 0 && s.agenda[0].at <= now; {
		next := s.agenda[0]
		s.agenda = s.agenda[1:]
		next.do()
		if s.Cluster.Backend() != "virtual" && !next.isSteady {
			s.waitForLab(ctx, next.at)
			now = s.now()
		}
	}
}

// item returns the position of the latest step in the plan.
func (s *storm) item() int { return len(s.round().Met) - 1 }

// setMet is no miss of the round: in each storm, some steps find their node dead or busy.
func (s *storm) setMet(item int, happened bool) { s.round().Met[item] = happened }

// watch follows the leader, and notices a node that ends by itself. It reads the monitor, because a request for a status can block.
func (s *storm) watch(ctx context.Context) {
	if s.Monitor != nil {
		last := s.Monitor.Observed().Last
		for _, node := range s.Nodes {
			if status := last[node].Status; status != nil {
				s.noteStatus(node, *status)
			}
		}
	}
	s.leader = cmp.Or(operator.LatestLeader(s.claims()), s.leader)
	s.requireRunning(ctx, s.idle(s.Nodes))

	if next := s.now() + s.arrival(); next < s.end {
		s.at(next, func() { s.watch(ctx) })
	}
}

// claims returns the last statuses of the nodes that live, and have called themselves leader.
func (s *storm) claims() statuses {
	claims := statuses{}
	for _, node := range without(s.Nodes, s.killed()...) {
		if s.latest[node].Role == "leader" {
			claims[node] = s.latest[node]
		}
	}
	return claims
}

// nodesOf is like Chain.resolve, but asks no node.
func (s *storm) nodesOf(ctx context.Context, name Word) []string {
	node := s.named[name]
	switch name {
	case AllNodes:
		return s.Nodes
	case Followers:
		return without(s.Nodes, s.leader)
	case TheLeader:
		node = s.leader
	case AFollower:
		node = s.followerOf(ctx, s.leader)
	}
	return sets.Intersect(s.Nodes, []string{node})
}

// begin reports whether the step was possible.
func (s *storm) begin(ctx context.Context, step Step) bool {
	if step.Does == Start {
		return s.named[TheNewNode] == "" && s.startEmpty(ctx)
	}

	nodes := s.nodesOf(ctx, step.Node)
	if len(nodes) == 0 {
		return false
	}

	s.noteHit(step.Node, nodes[0])
	if step.Node == TheLeader && !(Item{Load, Write, Read, Compact}).Has(step.Does) {
		s.named[TheFormer] = s.leader
	}

	switch step.Does {
	case Load:
		s.beginLoad(ctx, step)
		return true
	case Write, Read:
		return s.burst(ctx, step, nodes)
	case Compact:
		return s.askForSnapshot(ctx, nodes[0])
	case Add, Learner, Remove, Transfer:
		return s.giveCommand(ctx, step, nodes[0])

	case Cut, Deaf, Mute:
		return s.beginCut(ctx, step, nodes[0])
	case Link:
		return s.openLink(ctx, nodes[0], s.counterpart(ctx, step))
	case Lose:
		return s.loseWaiting(ctx, nodes)
	case Throttle:
		s.simulated.LimitBuffers(smallBuffer)
		s.atEndOf(step, func() { s.simulated.LimitBuffers(0) })
		return true
	}
	return s.beginFault(ctx, step, nodes)
}

// noteHit keeps which node a role has stood for, if that has a letter.
func (s *storm) noteHit(role Word, node string) {
	i := slices.IndexFunc(letters, func(letter Word) bool { return s.named[letter] == node })
	if i < 0 || !(Item{TheLeader, TheFormer, AFollower}).Has(role) {
		return
	}

	if s.round().Hit == nil {
		s.round().Hit = map[int]Word{}
	}
	s.round().Hit[s.item()] = letters[i]
}

// counterpart returns the node after the @ of a step, or else the leader. It is empty if the cluster has no such node.
func (s *storm) counterpart(ctx context.Context, step Step) string {
	return cmp.Or(s.nodesOf(ctx, cmp.Or(step.At, TheLeader))...)
}
