package proxy

import (
	"bufio"
	"context"
	"fmt"
	"net"
	"slices"
	"sync"
	"time"

	"raftlab/harness"
	"raftlab/internal/harness/control"
)

// Clients is a proxy between the clients and the nodes of a cluster. CutClients cuts off all clients from a node that other
// nodes still reach. Clients implements harness.Cluster, so that a workload can use it in place of the cluster. The method
// Endpoint returns an address of the proxy, and the method Close closes only the proxy.
type Clients struct {
	harness.Cluster
	system  harness.System
	network *Network

	mu        sync.Mutex
	endpoints map[string]string // address of the proxy for each node
}

func NewClients(c harness.Cluster, system harness.System) *Clients {
	return &Clients{Cluster: c, system: system, network: NewNetwork(), endpoints: map[string]string{}}
}

func (p *Clients) Endpoint(_ context.Context, node string) (string, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if endpoint := p.endpoints[node]; endpoint != "" {
		return endpoint, nil
	}
	if !slices.Contains(control.Names(p.Cluster), node) {
		return "", fmt.Errorf("proxy: there is no node %q", node)
	}
	endpoint, err := p.network.Listen(func(client *net.TCPConn) {
		if address := p.address(node); address != "" {
			p.network.Forward(bufio.NewReader(client), client, control.ClientSide, node, address, func() error { return nil })
		}
	})
	if err == nil {
		p.network.Add(control.ClientSide, node)
		p.endpoints[node] = endpoint
	}
	return endpoint, err
}

// address returns the address at which a node serves clients now. If the node has no address, the result is empty.
func (p *Clients) address(node string) string {
	ctx, cancel := context.WithTimeout(p.network.ctx, time.Second)
	defer cancel()
	endpoint, err := p.Cluster.Endpoint(ctx, node)
	if s, ok := harness.Capability[harness.ClientAddresser](p.system); ok && err == nil {
		return s.ClientAddress(endpoint)
	}
	return endpoint
}

func (p *Clients) Close(context.Context) error {
	p.network.Close()
	return nil
}

// CutClients holds back everything between the clients and these nodes, in both directions, until the Cut is healed.
func (p *Clients) CutClients(ctx context.Context, nodes []string) (control.Cut, error) {
	var links []control.Link
	for _, node := range nodes {
		if _, err := p.Endpoint(ctx, node); err != nil {
			return nil, err
		}
		links = append(links, control.Link{From: control.ClientSide, To: node}, control.Link{From: node, To: control.ClientSide})
	}
	return p.network.Cut(ctx, links)
}

// ShapeClients applies the faults in s to these links between clients and nodes until the Shaping is healed. One end of each link must be
// control.ClientSide.
func (p *Clients) ShapeClients(ctx context.Context, links []control.Link, s control.Shape) (control.Shaping, error) {
	for _, link := range links {
		node := link.To
		if node == control.ClientSide {
			node = link.From
		}
		if _, err := p.Endpoint(ctx, node); err != nil {
			return nil, err
		}
	}
	return p.network.Shape(ctx, links, s)
}
