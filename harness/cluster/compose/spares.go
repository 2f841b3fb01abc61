package compose

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"

	"raftlab/harness"
	"raftlab/internal/backend/containers"
	"raftlab/internal/harness/control"
)

var _ control.ResizableCluster = (*Cluster)(nil)

var errSparesOfCopy = fmt.Errorf("compose: the lab adds nodes only to a copy that it starts itself, but the project runs already: %w",
	harness.ErrUnsupported)

// spares are the containers of Options.Spares.
type spares struct {
	mu      sync.Mutex
	unused  []harness.Node // they exist, but have never run
	dropped []string
}

func (b Backend) offerSpares() control.Offer {
	if len(b.Spares) == 0 {
		return control.Offer{Unset: fmt.Errorf("%w: %w", containers.ErrNoSpares, harness.ErrUnsupported)}
	}
	if b.Project != "" {
		return control.Offer{Unset: errSparesOfCopy}
	}
	return control.Offer{}
}

// isSpare takes the name of a service, or of a replica such as db-2.
func (o Options) isSpare(name string) bool {
	return slices.ContainsFunc(o.Spares, func(service string) bool {
		_, err := strconv.Atoi(strings.TrimPrefix(name, service+"-"))
		return name == service || err == nil
	})
}

func (c *Cluster) setSparesAside() {
	for _, node := range c.Nodes() {
		if c.options.isSpare(node.Name) {
			c.spares.unused = append(c.spares.unused, node)
			c.Remove(node.Name)
		}
	}
}

// Add starts the next spare node.
func (c *Cluster) Add(ctx context.Context) (harness.Node, error) {
	c.spares.mu.Lock()
	defer c.spares.mu.Unlock()
	if len(c.spares.unused) == 0 {
		return harness.Node{}, containers.ErrNoSpares
	}

	node := c.spares.unused[0]
	if err := c.Start(ctx, node.Name); err != nil {
		return harness.Node{}, err
	}
	c.spares.unused = c.spares.unused[1:]
	c.Put(node)
	return node, nil
}

// Drop kills the container of a node, and removes the node from the result of Nodes.
func (c *Cluster) Drop(ctx context.Context, node string) error {
	probe, err := c.Probe(ctx, node)
	if err == nil && probe.State != harness.Exited {
		err = c.Kill(ctx, node, syscall.SIGKILL)
	}
	if err != nil {
		return err
	}

	c.Remove(node)
	c.spares.mu.Lock()
	defer c.spares.mu.Unlock()
	c.spares.dropped = append(c.spares.dropped, node)
	return nil
}

// Former returns the dropped nodes, oldest first.
func (c *Cluster) Former() []string {
	c.spares.mu.Lock()
	defer c.spares.mu.Unlock()
	return slices.Clone(c.spares.dropped)
}

// Wipe is not supported. The compose file gives a node its identity, which must not return without its votes and its log.
func (c *Cluster) Wipe(context.Context, string) error {
	return control.Cannot(c.Backend(), "delete the data of a node")
}
