package loadgen

import (
	"maps"
	"sync"
	"time"

	"raftlab/linearizability"
)

// PhaseCounts counts the operations that were called in one phase of a run.
type PhaseCounts struct {
	Phase string                                          `json:"phase"`
	Total linearizability.Counts                          `json:"total"`
	Kinds map[linearizability.Kind]linearizability.Counts `json:"kinds"`
}

// Counts counts the operations of a load.
type Counts struct {
	Total  linearizability.Counts `json:"total"`
	Phases []PhaseCounts          `json:"phases"` // in the order of their start
}

func (c Counts) Phase(name string) (PhaseCounts, bool) {
	for _, p := range c.Phases {
		if p.Phase == name {
			return p, true
		}
	}
	return PhaseCounts{Phase: name}, false
}

// request is the part of an operation by which tally counts the successes and refusals of each node.
type request struct {
	phase, node string
	kind        linearizability.Kind
}

// answers counts the successes and refusals of one node. Refusals do not count while the cluster has no leader, because
// then all nodes refuse operations. tally therefore counts a refusal only if an operation of the same kind has succeeded on some node since
// the last counted refusal.
type answers struct {
	executed, refused int
	before            int // number of successes on all nodes before the last counted refusal
}

// servers observes, over all phases, whether several nodes execute one kind of operation at the same time.
type servers struct {
	last     string                   // the node of the latest success
	servedAt map[string]time.Duration // by node: when its latest operation returned, if that succeeded
	// together counts how often a node has succeeded just before and after another node, without a failure in between.
	together int
}

// togetherWithin is too short for a node to lose the lead and win it back, with the usual election timeouts of 150 ms or more. Clients that
// follow the leader see no failure in between.
const togetherWithin = 300 * time.Millisecond

func (s *servers) add(op linearizability.Operation) {
	if op.Outcome != linearizability.OK {
		delete(s.servedAt, op.Node)
		return
	}

	before, served := s.servedAt[op.Node]
	if served && s.last != op.Node && op.Return-before < togetherWithin {
		s.together++
	}
	s.last = op.Node
	s.servedAt[op.Node] = op.Return
}

// tally counts operations by phase. tally is safe for concurrent use.
type tally struct {
	timeout time.Duration // of each operation
	mu      sync.Mutex
	current string
	phases  []*PhaseCounts
	nodes   map[request]answers
	servers map[linearizability.Kind]*servers
	started map[int]bool // clients that have completed an operation after their client program had started

	lastError  string            // see Load.LastError
	lastErrors map[string]string // by node
}

func (t *tally) enter(name string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.current = name
	t.find(name)
}

func (t *tally) phase() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.current
}

func (t *tally) find(name string) *PhaseCounts {
	for _, p := range t.phases {
		if p.Phase == name {
			return p
		}
	}
	p := &PhaseCounts{Phase: name, Kinds: map[linearizability.Kind]linearizability.Counts{}}
	t.phases = append(t.phases, p)
	return p
}

func (t *tally) add(op linearizability.Operation) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !op.Starting {
		if t.started == nil {
			t.started = map[int]bool{}
		}
		t.started[op.Client] = true
	}
	if t.nodes == nil {
		t.nodes, t.lastErrors = map[request]answers{}, map[string]string{}
		t.servers = map[linearizability.Kind]*servers{}
	}
	if t.servers[op.Kind] == nil {
		t.servers[op.Kind] = &servers{servedAt: map[string]time.Duration{}}
	}
	t.servers[op.Kind].add(op)
	if op.Error != "" {
		t.lastError, t.lastErrors[op.Node] = op.Node+": "+op.Error, op.Error
	}
	p := t.find(op.Phase)
	p.Total.Add(op.Outcome)
	kind := p.Kinds[op.Kind]
	kind.Add(op.Outcome)
	sent := request{op.Phase, op.Node, op.Kind}
	node := t.nodes[sent]
	// A read without an answer also has the outcome failed, but it is not a refusal.
	refused := op.Outcome == linearizability.Failed && !op.Starting && op.Return-op.Call < t.timeout
	if op.Outcome == linearizability.OK {
		node.executed++
	} else if refused && kind.OK > node.before {
		node.refused, node.before = node.refused+1, kind.OK
	}
	t.nodes[sent] = node
	p.Kinds[op.Kind] = kind
}

// refusalsMin is the number of refusals that show that a node always refuses an operation. A single one can have another reason.
const refusalsMin = 3

func (t *tally) answers(phase string, kind linearizability.Kind) (executed, refused, both int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for sent, node := range t.nodes {
		switch {
		case sent.phase != phase || sent.kind != kind:
		case node.executed > 0:
			executed++
			if node.refused >= refusalsMin {
				both++
			}
		case node.refused >= refusalsMin:
			refused++
		}
	}
	return executed, refused, both
}

// togetherMin is the value of servers.together that shows that several nodes serve. Quick changes of the leader can cause a lower one.
const togetherMin = 3

func (t *tally) serving(kind linearizability.Kind) (together, refused bool) {
	t.mu.Lock()
	defer t.mu.Unlock()

	refusals := 0
	for sent, node := range t.nodes {
		if sent.kind == kind {
			refusals += node.refused
		}
	}
	s := t.servers[kind]
	return s != nil && s.together >= togetherMin, refusals >= refusalsMin
}

func (t *tally) counts() (c Counts) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, p := range t.phases {
		c.Total.Operations += p.Total.Operations
		c.Total.OK += p.Total.OK
		c.Total.Failed += p.Total.Failed
		c.Total.Unknown += p.Total.Unknown
		c.Phases = append(c.Phases, PhaseCounts{Phase: p.Phase, Total: p.Total, Kinds: maps.Clone(p.Kinds)})
	}
	return c
}
