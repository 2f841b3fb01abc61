package fault

import (
	"context"
	"fmt"

	"raftlab/chaos/internal/humanize"
	"raftlab/harness"
	"raftlab/internal/harness/control"
)

// ClientCut cuts clients off from nodes. ClientCut works on every backend, because clients connect through a proxy of the lab.
const ClientCut Kind = "client-cut"

func init() {
	Register(Type{
		Kind: ClientCut, Does: "isolates the targets from all clients, but not from other nodes",
		Impact: Impact{Clients: true},
		Draws:  []string{"client-cut leader", "client-cut follower"},
		New:    func() Action { return &clientCut{} },
	})
}

type clientCut struct{ partition }

func (c *clientCut) Prepare(_ context.Context, i *Injection) error {
	for _, node := range i.Nodes {
		c.links = append(c.links, control.Link{From: control.ClientSide, To: node}, control.Link{From: node, To: control.ClientSide})
	}
	return nil
}

func (c *clientCut) Apply(ctx context.Context, i *Injection) (err error) {
	if cluster, ok := i.Cluster.(control.ClientCutter); ok {
		c.cut, err = cluster.CutClients(ctx, i.Nodes)
		return err
	}
	if i.Front == nil {
		return fmt.Errorf("clients connect to the nodes without the lab's proxy: %w", harness.ErrUnsupported)
	}
	c.cut, err = i.Front.CutClients(ctx, i.Nodes)
	return err
}

func (c *clientCut) Verify(i *Injection, f *Findings) {
	var total uint64
	for _, node := range i.Nodes {
		asked, held := c.dropped[control.Link{From: control.ClientSide, To: node}]
		f.Require(held, "%s was not isolated from clients", node)
		f.MetAt(node, asked > 0, "no client sent a request to %s during the fault", node)
		total += asked + c.dropped[control.Link{From: node, To: control.ClientSide}]
	}
	f.Require(len(c.left) == 0, "a node is still isolated from clients after the heal")
	f.Dropped(total)
	f.Say("the proxy held back %s chunks of client traffic", humanize.Thousands(total))
}
