package chain

import (
	"context"
	"slices"
	"time"

	"raftlab/harness"
	"raftlab/internal/harness/control"
	"raftlab/internal/sets"
)

// faults is the list of the faults in force. It has package fault inject and heal them, and says what they have done to which nodes.
type faults struct {
	inForce  []*Injection // the oldest first
	cutSince time.Time    // since when some fault has been cutting links
	resent   time.Time    // by when TCP has retransmitted what the healed faults dropped

	inject  func(context.Context, Order) ([]*Injection, error) // see Config.Inject
	cluster harness.Cluster
	journal *journal
	view    *view
}

// order injects a fault, and returns when it is in force.
func (f *faults) order(ctx context.Context, o Order) []*Injection {
	if len(o.Nodes) == 0 {
		return nil
	}

	begun, err := f.inject(ctx, f.prepare(o))
	f.add(begun, err)
	return begun
}

// prepare completes an order with the round, the members and the leader. Call it before each injection.
func (f *faults) prepare(o Order) Order {
	if !slices.ContainsFunc(f.inForce, cutsLinks) { // any type of fault may be the first to cut one
		f.cutSince = time.Now()
	}

	o.Round = len(f.journal.Rounds)
	o.Members = f.view.nodes
	o.Leader = f.view.leader
	return o
}

// add puts the faults of an injection in force. Even a failed injection may have begun some, which need their heal.
func (f *faults) add(begun []*Injection, err error) {
	f.inForce = append(f.inForce, begun...)
	f.journal.fail(err)
}

// end heals faults, the latest first, because the heal of an earlier one may start a node.
func (f *faults) end(ctx context.Context, some []*Injection) {
	for _, fault := range slices.Backward(some) {
		f.retire(fault.Heal(ctx), fault)
	}
}

// retire removes healed faults from the list. After an error, they stay in force, so that Chain.Heal tries again.
func (f *faults) retire(err error, healed ...*Injection) {
	if err != nil {
		f.journal.fail(err)
		return
	}
	f.inForce = sets.Except(f.inForce, healed)

	// TCP doubles its timeout with each retransmission (RFC 6298, §5.5), so the next one can take as long as the link has been cut.
	resent := time.Now().Add(time.Since(f.cutSince))
	if slices.ContainsFunc(healed, cutsLinks) && resent.After(f.resent) {
		f.resent = resent
	}
}

func cutsLinks(f *Injection) bool { return len(f.Cut) > 0 }

// backOff returns how much longer TCP may wait before it retransmits what a partition or a power cut has dropped.
func (f *faults) backOff() time.Duration {
	resent := f.resent
	if backend, ok := f.cluster.(control.Retransmitter); ok {
		resent = backend.Retransmitted()
	}
	return max(0, time.Until(resent))
}

// endIn heals the faults that keep any of these nodes in a state, and reports whether there were any.
func (f *faults) endIn(ctx context.Context, state State, nodes ...string) bool {
	some := hitting(f.inState(state), nodes...)
	f.end(ctx, some)
	return len(some) > 0
}

// start starts those of the nodes that a fault has killed.
func (f *faults) start(ctx context.Context, nodes ...string) { f.endIn(ctx, Ended, nodes...) }

// adoptExit reports whether the heal of a fault in force will restart a node that has exited. If so, it sets that fault's state to Ended,
// so that the node counts as killed until then.
func (f *faults) adoptExit(node string) bool {
	for _, fault := range hitting(f.inForce, node) {
		if fault.Restarts {
			fault.State = Ended
			return true
		}
	}
	return false
}

// hitting returns those of the faults that hit any of the nodes.
func hitting(all []*Injection, nodes ...string) []*Injection {
	return sets.Filter(all, func(f *Injection) bool { return len(sets.Intersect(f.Nodes, nodes)) > 0 })
}

// localAt returns the faults at the processes, disks and clocks of some nodes.
func (f *faults) localAt(nodes ...string) []*Injection {
	return sets.Filter(hitting(f.inForce, nodes...), func(fault *Injection) bool { return fault.Bars != nil })
}

func (f *faults) inState(states ...State) []*Injection {
	return sets.Filter(f.inForce, func(fault *Injection) bool { return slices.Contains(states, fault.State) })
}

// nodesIn returns the nodes that a fault keeps in one of these states.
func (f *faults) nodesIn(states ...State) group {
	some := f.inState(states...)
	return sets.Filter(f.view.nodes, func(node string) bool { return len(hitting(some, node)) > 0 })
}

func (f *faults) killed() group { return f.nodesIn(Ended) }

func (f *faults) hung() group { return f.nodesIn(Blocked) }

func (f *faults) fast() group { return f.nodesIn(Mistimed) }

// isImpaired reports whether a fault is in force under which even a correct store need not serve.
func (f *faults) isImpaired() bool { return len(f.inState(Impaired)) > 0 }
