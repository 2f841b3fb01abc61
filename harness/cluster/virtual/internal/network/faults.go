package network

import (
	"context"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"raftlab/internal/disk/spread"
	"raftlab/internal/harness/control"
	"raftlab/internal/sorted"
)

// Cut stops the packets on some links.
type Cut struct {
	net    *Network
	before map[control.Link]uint64 // link.held when the cut began
	drops  int                     // 1 for a partition, which drops packets; 0 for a pause, which only holds them
}

func (n *Network) Cut(_ context.Context, links []control.Link) (control.Cut, error) {
	return n.cut(links, 1), nil
}

// Hold stops the links without a loss, as the pause of a process does.
func (n *Network) Hold(links []control.Link) *Cut { return n.cut(links, 0) }

func (n *Network) cut(links []control.Link, drops int) *Cut {
	c := &Cut{n, map[control.Link]uint64{}, drops}
	c.Add(links)

	n.mu.Lock()
	defer n.mu.Unlock()
	n.cuts = append(n.cuts, c)
	return c
}

// Add extends the cut to further links.
func (c *Cut) Add(links []control.Link) {
	c.net.mu.Lock()
	defer c.net.mu.Unlock()

	for _, l := range links {
		if _, twice := c.before[l]; !twice {
			link := c.net.link(l.From, l.To)
			c.before[l] = link.held
			link.cuts++
			link.drops += c.drops
		}
	}

	for _, h := range sorted.Values(c.net.hosts) {
		for _, conn := range sorted.Values(h.conns) {
			if conn.dropping() {
				conn.startProbes()
			}
		}
	}
	c.net.wakeDials()
}

// Both returns the two links between two hosts.
func Both(a, b string) []control.Link { return []control.Link{{From: a, To: b}, {From: b, To: a}} }

// CutClients cuts the links between the clients and these nodes, in both directions.
func (n *Network) CutClients(ctx context.Context, nodes []string) (control.Cut, error) {
	var links []control.Link
	for _, node := range nodes {
		links = append(links, Both(control.ClientSide, node)...)
	}
	return n.Cut(ctx, links)
}

func (n *Network) Restore(ctx context.Context) error {
	n.mu.Lock()
	cuts := slices.Clone(n.cuts)
	n.mu.Unlock()

	for _, c := range cuts {
		if err := c.Heal(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (c *Cut) Dropped(context.Context) (map[control.Link]uint64, error) {
	c.net.mu.Lock()
	defer c.net.mu.Unlock()
	dropped := map[control.Link]uint64{}
	for l, before := range c.before {
		dropped[l] = c.net.link(l.From, l.To).held - before
	}
	return dropped, nil
}

func (c *Cut) Heal(context.Context) error {
	c.net.mu.Lock()
	defer c.net.mu.Unlock()

	for l := range c.before {
		link := c.net.link(l.From, l.To)
		link.cuts--
		link.drops -= c.drops
	}
	clear(c.before)
	c.net.cuts = slices.DeleteFunc(c.net.cuts, func(other *Cut) bool { return other == c })

	for _, h := range sorted.Values(c.net.hosts) {
		for _, conn := range sorted.Values(h.conns) {
			conn.resume()
		}
	}
	c.net.wakeDials()
	return nil
}

// Retransmitted returns the time by which the nodes have sent again what the healed cuts have dropped.
func (n *Network) Retransmitted() time.Time {
	n.mu.Lock()
	defer n.mu.Unlock()

	for _, h := range n.hosts {
		for _, r := range h.requests {
			if h.Name != control.ClientSide && r.there.drops+r.back.drops == 0 {
				n.resendsBy(r.at)
			}
		}
	}

	n.awaitResets()
	return n.resent
}

func (n *Network) resendsBy(at time.Time) {
	if at.After(n.resent) {
		n.resent = at
	}
}

// shaping delays the chunks on some links. As with real TCP, a lost packet only delays the data.
type shaping struct {
	net    *Network
	shape  control.Shape
	links  []control.Link
	passed map[*link]*control.Passed
	began  time.Time

	carried map[uint64]uint64 // bytes that each connection has sent, for Shape.EndAfter
}

// Linux sends a lost TCP segment again after 0.2 s at the earliest, and after twice the time with each further loss, up to 2 min
// (TCP_RTO_MIN and TCP_RTO_MAX).
const (
	retransmission    = 200 * time.Millisecond
	retransmissionMax = 2 * time.Minute
)

// draw returns how much later a chunk arrives, and whether it was lost at first. It also counts the chunk.
func (s *shaping) draw(l *link, random *rand.Rand, bytes int) (d time.Duration, lost bool) {
	age := time.Since(s.began)
	d = s.shape.Grown(s.shape.Delay, age)
	if s.shape.Spread {
		d = time.Duration(spread.Factor(random) * float64(d))
	}
	if s.shape.Rate > 0 {
		if now := time.Now(); l.free.Before(now) {
			l.free = now
		}
		l.free = l.free.Add(time.Duration(float64(bytes) / float64(s.shape.Rate) * float64(time.Second)))
		d += time.Until(l.free)
	}

	if s.shape.Jitter > 0 {
		d += s.shape.Grown(time.Duration(random.Int64N(2*int64(s.shape.Jitter)))-s.shape.Jitter, age)
	}

	p := s.passed[l]
	for wait := retransmission; random.Float64() < s.shape.Loss && wait < retransmissionMax; wait *= 2 {
		p.Packets++
		p.Lost++
		d += wait
		lost = true
	}

	p.Packets++
	p.Bytes += uint64(bytes)
	p.Released++
	p.Held += d
	p.Longest = max(p.Longest, d)
	return d, lost
}

// holding is a cut that drops nothing, so that the data arrives at the heal, without a retransmission.
type holding struct{ *Cut }

func (h holding) Passed(ctx context.Context) (map[control.Link]control.Passed, error) {
	held, err := h.Dropped(ctx)
	all := map[control.Link]control.Passed{}
	for l, chunks := range held {
		all[l] = control.Passed{Packets: chunks}
	}
	return all, err
}

func (n *Network) Shape(_ context.Context, links []control.Link, shape control.Shape) (control.Shaping, error) {
	if shape.Hold {
		return holding{n.Hold(links)}, nil
	}

	n.mu.Lock()
	defer n.mu.Unlock()
	s := &shaping{n, shape, links, map[*link]*control.Passed{}, time.Now(), map[uint64]uint64{}}
	for _, l := range links {
		link := n.link(l.From, l.To)
		s.passed[link] = &control.Passed{}
		link.shapes = append(link.shapes, s)
	}
	return s, nil
}

func (s *shaping) Passed(context.Context) (map[control.Link]control.Passed, error) {
	s.net.mu.Lock()
	defer s.net.mu.Unlock()
	all := map[control.Link]control.Passed{}
	for _, l := range s.links {
		all[l] = *s.passed[s.net.link(l.From, l.To)]
	}
	return all, nil
}

// onlyDelayed reports whether the faults of a link only delay it, so that they are not the cause of a long wait.
func (l *link) onlyDelayed() bool {
	return !slices.ContainsFunc(l.shapes, func(other *shaping) bool { return other.shape.Loss > 0 || other.shape.Rate > 0 })
}

// Heal also ends the delays that were drawn for a link, unless another fault may have drawn them. These delays can be minutes, in
// which the lab would expect a working network.
func (s *shaping) Heal(context.Context) error {
	s.net.mu.Lock()
	defer s.net.mu.Unlock()

	for link := range maps.Keys(s.passed) {
		link.shapes = slices.DeleteFunc(link.shapes, func(other *shaping) bool { return other == s })
		if link.onlyDelayed() {
			link.heals++
			link.free = time.Time{}
		}
	}

	for _, h := range sorted.Values(s.net.hosts) {
		for _, conn := range sorted.Values(h.conns) {
			in := conn.peer.out
			if s.passed[in] != nil && in.onlyDelayed() {
				conn.hasten()
			}
		}
	}

	s.net.wakeDials()
	s.links = nil
	s.passed = nil
	return nil
}
