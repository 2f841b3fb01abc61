package compose

import (
	"context"
	"net/netip"
	"slices"
)

// movedLimit explains why a system that stores the IP addresses of its members may not recover.
const movedLimit = "the engine gave a restarted node another IP address (ipv4_address keeps it)"

// Start starts a container that has ended. The engine gives it a free address, so nodes that restart together can swap theirs. Limits then
// says so.
func (c *Cluster) Start(ctx context.Context, name string) error {
	before := c.Addresses(name)
	err := c.Containers.Start(ctx, name)
	isNew := func(address netip.Addr) bool { return !slices.Contains(before, address) }
	if err == nil && !c.options.Application && slices.ContainsFunc(c.Addresses(name), isNew) {
		c.moved.Store(true)
	}
	return err
}
