package operator

import (
	"context"

	"raftlab/harness"
)

// Recorded returns the system for membership.Grow, membership.Shrink and their like, so that the log gets the commands that they send.
func (o Operator) Recorded() harness.System {
	membership, ok := harness.Capability[harness.Membership](o.System)
	if !ok {
		return o.System
	}
	return recorded{System: o.System, Membership: membership, operator: o}
}

type recorded struct {
	harness.System
	harness.Membership
	operator Operator
}

func (r recorded) Unwrap() harness.System { return r.System }

func (r recorded) Admit(ctx context.Context, endpoint string, added harness.Node) error {
	return r.call(ctx, harness.AddTask, endpoint, added.Address, func() error { return r.Membership.Admit(ctx, endpoint, added) })
}

func (r recorded) Expel(ctx context.Context, endpoint, address string) error {
	return r.call(ctx, harness.RemoveTask, endpoint, address, func() error { return r.Membership.Expel(ctx, endpoint, address) })
}

// call keeps the address of a node that was dropped, and has no name any more.
func (r recorded) call(ctx context.Context, name harness.Task, endpoint, address string, send func() error) error {
	o := r.operator
	request := Request{Name: name, At: endpoint, Other: address}
	for _, node := range o.Cluster.Nodes() {
		own, _ := o.Cluster.Endpoint(ctx, node.Name)
		if own == endpoint {
			request.At = node.Name
		}
		if node.Address == address {
			request.Other = node.Name
		}
	}

	_, err := o.Log.call(Command{Request: request, Fault: o.Fault}, send)
	return err
}
