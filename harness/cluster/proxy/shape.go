package proxy

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"raftlab/harness"
	"raftlab/internal/harness/control"
)

// shaping is the result of one call of Network.Shape. Network.mu guards the fields.
type shaping struct {
	network *Network
	links   map[control.Link]*shaped
}

// Shape applies the loss, the delay and the rate limit of s to these links.
func (n *Network) Shape(_ context.Context, links []control.Link, s control.Shape) (control.Shaping, error) {
	if err := Abilities().CanShape(s); err != nil {
		return nil, err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if err := n.check(links); err != nil {
		return nil, err
	}
	made := &shaping{network: n, links: map[control.Link]*shaped{}}
	for _, link := range links {
		if made.links[link] == nil {
			made.links[link] = &shaped{shape: s, began: time.Now(), healed: make(chan struct{})}
			n.gates[link].setShapes(func(all []*shaped) []*shaped { return append(all, made.links[link]) })
		}
	}
	return made, nil
}

// Abilities says how a proxy can shape links, for the table of a backend.
func Abilities() control.Abilities {
	never := func(why string) control.Offer {
		return control.Offer{Never: fmt.Errorf("proxy: %s; use containers: %w", why, harness.ErrUnsupported)}
	}
	return control.Abilities{Backend: "proxy", Offers: map[control.Ability]control.Offer{
		control.ShapeLinks: {}, control.BreakLinks: {},
		control.MixPackets:  never("TCP streams cannot be reordered or duplicated"),
		control.ChangeNames: never("local processes ask the name server of this machine, which faults must not change"),
		control.SelectPorts: never("the lab forwards the connections to only one port of each node, so faults cannot select a port"),
	}}
}

func (s *shaping) Passed(context.Context) (map[control.Link]control.Passed, error) {
	s.network.mu.Lock()
	defer s.network.mu.Unlock()
	passed := map[control.Link]control.Passed{}
	for link, shaped := range s.links {
		shaped.mu.Lock()
		passed[link] = shaped.passed
		shaped.mu.Unlock()
	}
	return passed, nil
}

// Heal ends the shaping. Data that waits only because of this shaping passes at once.
func (s *shaping) Heal(context.Context) error {
	s.network.mu.Lock()
	defer s.network.mu.Unlock()
	for link, ended := range s.links {
		s.network.gates[link].setShapes(func(all []*shaped) []*shaped {
			return slices.DeleteFunc(all, func(other *shaped) bool { return other == ended })
		})
		close(ended.healed)
	}
	clear(s.links)
	return nil
}

type shaped struct {
	shape  control.Shape
	began  time.Time
	healed chan struct{} // closed by Heal

	mu     sync.Mutex
	passed control.Passed
	free   time.Time // time at which a link with a limited rate will have sent all earlier data
}

// setShapes replaces the list of shapes with a changed copy, because delayed chunks still use the old list.
func (g *gate) setShapes(change func([]*shaped) []*shaped) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.shapes = change(slices.Clone(g.shapes))
}

// resendAfter is the shortest time after which TCP retransmits a lost packet (TCP_RTO_MIN on Linux). To simulate packet
// loss, the proxy delays a chunk by at least this time. Dropping the chunk would corrupt the stream.
const resendAfter = 200 * time.Millisecond

type chunk struct {
	bytes  []byte
	came   time.Time
	delays []delay // one for each shape of the link
}

// delay is the time for which one shape holds back a chunk.
type delay struct {
	*shaped
	from  time.Time // when the link has sent all earlier data
	lasts time.Duration
}

var (
	errReset = errors.New("proxy: a fault has reset the connection")
	errEnded = errors.New("proxy: a fault has ended the connection")
)

// shape applies the shapes of the link to the next bytes of a stream. The error is errReset if the connection must be reset now,
// and errEnded if it must end after the chunk. `sent` contains how many bytes of the stream each shape has let pass.
func (g *gate) shape(bytes []byte, sent map[*shaped]uint64) (c chunk, broken error) {
	g.mu.Lock()
	shapes := g.shapes
	g.mu.Unlock()
	c = chunk{bytes: bytes, came: time.Now()}
	for _, s := range shapes {
		c.delays = append(c.delays, s.delay(c.came, len(bytes)))
		switch left := s.shape.EndAfter - sent[s]; {
		case rand.Float64() < s.shape.Reset:
			s.count(func(p *control.Passed) { p.Reset++ })
			return c, errReset
		case s.shape.EndAfter > 0 && left <= uint64(len(c.bytes)):
			s.count(func(p *control.Passed) { p.Ended++ })
			c.bytes, broken = c.bytes[:left], errEnded
		}
		sent[s] += uint64(len(c.bytes))
	}
	return c, broken
}

func (s *shaped) count(add func(*control.Passed)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	add(&s.passed)
}

func (s *shaped) delay(came time.Time, size int) delay {
	d := delay{shaped: s, from: came}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.passed.Packets++
	s.passed.Bytes += uint64(size)
	if s.shape.Rate > 0 {
		d.from = later(came, s.free)
		d.lasts = time.Duration(float64(size) / float64(s.shape.Rate) * float64(time.Second))
		s.free = d.from.Add(d.lasts)
	}
	wait := s.shape.Delay
	if s.shape.Jitter > 0 {
		wait += time.Duration((2*rand.Float64() - 1) * float64(s.shape.Jitter))
	}
	wait = s.shape.Grown(wait, came.Sub(s.began))
	if rand.Float64() < s.shape.Loss {
		s.passed.Lost++
		for wait += resendAfter; rand.Float64() < s.shape.Loss && wait < time.Minute; wait *= 2 { // a retransmission can be lost too
		}
	}
	d.lasts += max(wait, 0)
	return d
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// wait returns when the delays of all shapes have passed, one after the other. A shape that is healed causes no delay.
func (c chunk) wait(ctx context.Context) error {
	now := c.came // end of the delays so far
	for _, d := range c.delays {
		end := later(now, d.from).Add(d.lasts)
		var over <-chan time.Time
		if !d.shape.Hold {
			over = time.After(time.Until(end))
		}
		select {
		case <-over:
			now = end
		case <-d.healed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}

	for _, d := range c.delays {
		d.mu.Lock()
		d.passed.Released++
		d.passed.Held += time.Since(c.came)
		d.passed.Longest = max(d.passed.Longest, time.Since(c.came))
		d.mu.Unlock()
	}
	return nil
}
