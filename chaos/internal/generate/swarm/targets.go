package swarm

import (
	"maps"

	"raftlab/chaos/internal/fault"
	"raftlab/internal/sets"
)

// targeting says which nodes the strikes of an attempt hit.
type targeting int

const (
	asInTemplate  targeting = iota // such as the leader, a follower, a majority or all nodes
	nodeInState                    // the node that is behind, has restarted, and so on
	oneOtherNode                   // than the node in the state
	allOtherNodes                  // than the node in the state
)

// anyTargeting is for the aimed strike. Each stands here as often as its weight says.
var anyTargeting = []targeting{asInTemplate, asInTemplate, nodeInState, nodeInState, nodeInState, oneOtherNode, allOtherNodes}

// inState returns the target for the node in the state.
func (a *attempt) inState() fault.Target {
	if a.named {
		return fault.Named(a.order[:1])
	}
	return fault.Same
}

var oppositeDirection = map[string]string{"in": "out", "out": "in"}

// targeted gives a strike the target of the attempt. `setup` is the last fault that has led into the state, if there is one.
func (a *attempt) targeted(f, setup fault.Fault, isFirst bool) fault.Fault {
	// A node that hears late and cannot answer acts on old messages. The cut must not drop these messages.
	opposite := oppositeDirection[setup.Params["direction"]]
	if f.Kind == fault.OneWay && a.targeting == nodeInState && opposite != "" && !a.speltOut(f.Kind) {
		f.Params = map[string]string{"direction": opposite}
	}

	// Damage stays at the fixed node, so that a majority is never damaged.
	hitsAnyNode := a.targeting == asInTemplate && f.Target == fault.One
	if a.fixedNode != "" && (damages(f.Kind) || hitsAnyNode) {
		return a.withTarget(f, fault.Named([]string{a.fixedNode}), true)
	}

	noNodeInState := !a.named && setup.Kind == ""
	switch {
	case a.targeting == asInTemplate, noNodeInState:
		return f
	case a.targeting == nodeInState:
		return a.withTarget(f, a.inState(), a.named || single(setup.Target))
	case a.named && a.targeting == allOtherNodes && hard(f.Kind):
		return a.withTarget(f, fault.Named(a.order[1:]), false)
	case a.named:
		return a.withTarget(f, fault.Named(a.order[1:2]), true)
	case isFirst:
		return a.withTarget(f, fault.Other, true)
	}
	return a.withTarget(f, fault.Same, true) // the other node, which the first strike has hit
}

// withTarget returns the fault with another target, or unchanged if that target is wrong for it. `oneNode` says that the target is one
// node.
func (d *draft) withTarget(f fault.Fault, target fault.Target, oneNode bool) fault.Fault {
	fitsOneNode := single(f.Target) || f.Kind == fault.Command || damages(f.Kind)
	fits := hard(f.Kind) || oneNode && fitsOneNode
	atService := len(sets.Except(f.Target.Names(), d.nodes)) > 0
	needsOwnTarget := target.NeedsPrevious() && (damages(f.Kind) || changesMembers(f.Kind))
	if !fits || atService || needsOwnTarget || f.Kind == fault.Transfer || d.speltOut(f.Kind) {
		return f
	}

	// A parameter that selects a link by the role of its other end may now select none, so the fault hits all links.
	if f.Params["from"] != "" {
		f.Params = maps.Clone(f.Params)
		delete(f.Params, "from")
	}
	f.Target = target
	return f
}

// single reports whether a target is one node.
func single(t fault.Target) bool {
	return t == fault.One || t == fault.Leader || t == fault.Follower || len(t.Names()) == 1
}
