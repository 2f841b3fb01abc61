package chain

import (
	"context"
	"slices"
	"time"

	"raftlab/internal/sets"
)

// This file keeps the clients busy during a storm.

// beginLoad sends operations at random times. For all nodes, two of three go to the leader.
func (s *storm) beginLoad(ctx context.Context, step Step) {
	s.atEndOf(step, func() {}) // the storm lasts as long
	if step.Every == 0 {
		s.clients.dismiss()
		return
	}

	var operate func()
	operate = func() {
		nodes := s.nodesOf(ctx, step.Node)
		if slices.Contains(nodes, s.leader) && !s.oneIn(3) {
			nodes = []string{s.leader}
		}
		if len(nodes) > 0 {
			s.offer(ctx, s.anyOperation(nodes[s.random.IntN(len(nodes))]))
		}

		next := s.now() + time.Duration(s.random.ExpFloat64()*float64(step.Every))
		if next < s.endOf(step) {
			s.enter(appointment{at: next, do: operate, isSteady: step.Node == AllNodes})
		}
	}
	operate()
}

func (s *storm) oneIn(n int) bool { return s.random.IntN(n) == 0 }

func (s *storm) anyOperation(node string) *errand {
	if s.oneIn(3) {
		return &errand{Node: node, Patient: s.oneIn(3)}
	}
	return s.anyWrite(node)
}

func (s *storm) anyWrite(node string) *errand {
	return &errand{Node: node, Write: true, MayChangeNothing: s.oneIn(3), Patient: s.oneIn(3)}
}

// burst sends the writes or reads of a step at once, and reports whether a client was free.
func (s *storm) burst(ctx context.Context, step Step, nodes []string) (sent bool) {
	for _, node := range nodes {
		count := 0
		for count < max(1, step.Count) && s.offer(ctx, s.operationOf(step, node, count)) {
			count++
		}
		if count > 0 && step.Does == Write {
			s.note(Event{What: Write, Node: node, Count: count})
		}
		sent = sent || count > 0
	}
	return sent
}

// operationOf returns a write, or a read of the nth latest write.
func (s *storm) operationOf(step Step, node string, nth int) *errand {
	acknowledged := s.clients.acknowledged
	switch {
	case step.Does == Write:
		return s.anyWrite(node)
	case nth < len(acknowledged):
		return &errand{Node: node, ReadOf: acknowledged[len(acknowledged)-1-nth], Patient: true}
	}
	return &errand{Node: node}
}

// offer never waits for a client. A node that does not answer gets at most half of the free ones, and some more for reads.
func (s *storm) offer(ctx context.Context, e *errand) bool {
	s.open = slices.DeleteFunc(s.open, (*errand).Ended)
	reserved := len(sets.Filter(s.open, func(other *errand) bool { return other.Node == e.Node })) + 2
	if e.ReadOf != nil {
		reserved /= 3
	}
	if s.clients.desk.Waiting() <= min(reserved, s.clients.count-1) || slices.Contains(s.killed(), e.Node) {
		return false
	}

	s.open = s.send(ctx, s.open, e)
	return true
}

// readBack reads a write at other nodes as soon as it is acknowledged, before the next message can bring them up to date.
// A second node that claims to lead is the most likely one to answer wrongly.
func (s *storm) readBack(ctx context.Context) {
	known := len(s.clients.acknowledged)
	if !slices.ContainsFunc(s.clients.pending, (*errand).Ended) || s.clients.collect() == known {
		return
	}

	write := s.clients.acknowledged[len(s.clients.acknowledged)-1]
	for _, node := range without(s.Nodes, write.Node) {
		share := len(s.Nodes) + 1
		if s.latest[node].Role == "leader" {
			share = 2
		}
		if s.oneIn(share) {
			s.offer(ctx, &errand{Node: node, ReadOf: write, Patient: true})
		}
	}
}
