package chain

import (
	"context"
	"maps"

	"raftlab/internal/harness/control"
	"raftlab/internal/sets"
)

// gateCut is a partition whose messages wait at the gate instead of being dropped. It implements control.Cut for package fault, and the
// number of held messages is its evidence. It adds itself to the gate's cuts, and removes itself at its heal.
type gateCut struct {
	gate *gate
	held map[control.Link]uint64 // has a key for each link that is cut; guarded by gate.mu
}

// cut implements Order.Gate.
func (g *gate) cut(_ context.Context, links []control.Link) (control.Cut, error) {
	c := &gateCut{gate: g, held: map[control.Link]uint64{}}
	for _, link := range links {
		c.held[link] = 0
	}

	g.mu.Lock()
	defer g.mu.Unlock()
	for _, q := range g.queues {
		c.count(q.Link)
	}
	g.cuts = append(g.cuts, c)
	return c, nil
}

func (c *gateCut) closes(link control.Link) bool {
	_, isCut := c.held[link]
	return isCut
}

func (c *gateCut) count(link control.Link) {
	if c.closes(link) {
		c.held[link]++
	}
}

func (c *gateCut) Dropped(context.Context) (map[control.Link]uint64, error) {
	c.gate.mu.Lock()
	defer c.gate.mu.Unlock()
	return maps.Clone(c.held), nil
}

func (c *gateCut) Heal(ctx context.Context) error {
	g := c.gate
	g.mu.Lock()
	c.held = nil
	g.cuts = sets.Without(g.cuts, c)
	g.mu.Unlock()

	return g.flush(ctx)
}
