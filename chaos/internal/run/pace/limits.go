package pace

import (
	"cmp"
	"time"

	"raftlab/chaos/internal/observe/pending"
	"raftlab/chaos/internal/record"
)

// Bounds returns the limits by which the checks decide: those of the user, and defaults that grow with the time for an election.
func (p *Pace) Bounds() record.Bounds { return p.boundsOr(p.Overrides, p.Election()) }

// Patience returns how long the lab itself waits for the system: the bounds, but at least their defaults. A bound that is shorter than the
// default changes only the verdict. It must not make the lab skip a fault, or end a fault before an election that is too slow.
func (p *Pace) Patience() record.Bounds {
	b := p.Bounds()
	usual := p.boundsOr(record.Bounds{}, cmp.Or(p.Election(), p.FirstElection)) // the checks may ask whether a failover is as slow
	return record.Bounds{Leader: max(b.Leader, usual.Leader), Client: max(b.Client, usual.Client), Converge: max(b.Converge, usual.Converge)}
}

// boundsOr replaces the zeros in `set` by defaults.
func (p *Pace) boundsOr(set record.Bounds, election time.Duration) record.Bounds {
	known := p.Declared
	known.Election = election
	nodes := len(p.Nodes())
	b := set.Or(nodes, known)

	// A client may have to try each node. That takes longer if it pauses between its operations, or waits long for an answer.
	if set.Client == 0 {
		perNode := max(0, p.Interval-record.OperationMax) + 2*p.ExtraTimeout()
		b.Client += time.Duration(nodes) * perNode
	}
	return b
}

// ExtraTimeout returns by how much the timeout of an operation exceeds its default.
func (p *Pace) ExtraTimeout() time.Duration { return max(0, p.OperationTimeout-record.OperationMax) }

// ElectionMax returns how long the lab waits for an election.
func (p *Pace) ElectionMax() time.Duration {
	if p.awaitsFailover() {
		return max(MeasureMax, p.Patience().Leader)
	}
	return p.Patience().Leader
}

// FirstAnswerMax returns how soon a new cluster must serve its first operation after its nodes are ready.
func (p *Pace) FirstAnswerMax() time.Duration {
	return max(FirstAnswerMin, 3*p.Election(), 3*p.Declared.Recovery)
}

// BoundOf returns how long a wait of the clients or of a node must last until the checks can call it a stall.
func (p *Pace) BoundOf(w pending.Wait) time.Duration {
	b := p.Patience()
	if w.Node == "" {
		return b.Client + p.Restart() + BeyondBound
	}
	return max(b.Client, b.Converge) + p.Restart() + BeyondBound
}

// StallMax is the longest result of BoundOf, and also covers an election whose time the lab has yet to measure.
func (p *Pace) StallMax() time.Duration {
	b := p.Patience()
	return max(b.Client, b.Converge, p.ElectionMax()) + p.Restart() + BeyondBound
}
