package links

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"raftlab/internal/harness/control"
)

// shaping is the result of one call of Shape. Each node in `plan` runs one process `agent shape`. Network.mu guards the fields.
type shaping struct {
	network *Network
	number  int
	shape   control.Shape
	began   time.Time
	plan    map[string][]control.Link // links to shape, by the node that shapes them
	shapers map[string]*shaper
	carried map[control.Link]control.Passed // last counters of the shapers that have ended
}

// Shape sends the packets of each link through the agent of the receiver (NFQUEUE). The agent delays, drops or duplicates the packets.
// An agent of the sender would slow TCP down too much: TCP sends only a few packets while the earlier ones wait on the same machine
// (TCP small queues). The sender must limit the rate, because a queue of packets at the receiver would delay all its connections for many
// seconds. Only the sender can duplicate packets. If the receiver does not run, or is a client (control.ClientSide), the sender also shapes
// the link.
func (n *Network) Shape(ctx context.Context, links []control.Link, shape control.Shape) (control.Shaping, error) {
	n.mu.Lock()
	defer n.mu.Unlock()

	inside := slices.DeleteFunc(slices.Clone(links), outside)
	if err := n.check(inside); err != nil {
		return nil, err
	}
	running, err := n.running(ctx)
	if err != nil {
		return nil, err
	}

	n.shaped++
	s := &shaping{network: n, number: n.shaped, shape: shape, began: time.Now(), plan: map[string][]control.Link{},
		shapers: map[string]*shaper{}, carried: map[control.Link]control.Passed{}}
	for _, link := range links {
		at := link.To
		onlySenderRuns := !running[link.To] && running[link.From]
		if shape.Duplicate > 0 || shape.Rate > 0 || onlySenderRuns {
			at = link.From
		}
		s.plan[at] = append(s.plan[at], link)
	}
	n.shapes = append(n.shapes, s)

	var mu sync.Mutex
	nodes := slices.DeleteFunc(slices.Collect(maps.Keys(s.plan)), func(node string) bool { return !running[node] })
	return s, control.Parallel(nodes, func(node string) error { return n.unlessEnded(ctx, node, s.begin(ctx, node, &mu)) })
}

// outside reports whether one end of the link is not in the cluster.
func outside(l control.Link) bool {
	return l.From == control.ClientSide || l.To == control.ClientSide || l.From == control.NameServers
}

// begin starts the shaper at a running node. mu guards n.agents and s.shapers.
func (s *shaping) begin(ctx context.Context, node string, mu *sync.Mutex) error {
	n := s.network
	a, err := n.agentFor(ctx, node, mu)
	if err != nil {
		return err
	}

	args := []string{"shape", fmt.Sprintf("--number=%d", s.number), fmt.Sprintf("--loss=%g", s.shape.Loss),
		fmt.Sprintf("--reorder=%g", s.shape.Reorder), fmt.Sprintf("--duplicate=%g", s.shape.Duplicate),
		"--delay=" + s.shape.Delay.String(), "--jitter=" + s.shape.Jitter.String(), fmt.Sprintf("--rate=%d", s.shape.Rate),
		fmt.Sprintf("--reset=%g", s.shape.Reset), fmt.Sprintf("--end-after=%d", s.shape.EndAfter), fmt.Sprintf("--port=%d", s.shape.Port)}
	if s.shape.Hold {
		args = append(args, "--hold")
	}
	if s.shape.Grow > 0 { // the shaper of a restarted node continues where the old one ended
		args = append(args, "--grow="+s.shape.Grow.String(), "--age="+time.Since(s.began).String())
	}

	args = append(args, n.peers(node, s.plan[node])...)
	for _, name := range n.names() {
		addresses := strings.Join(texts(n.Addresses(name)), ",")
		switch {
		case addresses == "":
		case s.shape.Names != "":
			args = append(args, "--node", addresses)
		case slices.ContainsFunc(s.plan[node], outside):
			args = append(args, "--except", addresses)
		}
	}
	if s.shape.Names != "" {
		args = append(args, "--names", s.shape.Names, "--answer", s.shape.Answer)
	}

	if n.keep {
		_, err = a.Run(ctx, append([]string{"keep", s.name()}, args...)...)
		return err
	}

	made, err := a.Converse(ctx, args...)
	if err != nil {
		return fmt.Errorf("links: start `agent shape` at %s: %w", node, err)
	}
	mu.Lock()
	defer mu.Unlock()
	s.shapers[node] = &shaper{Session: made}
	return nil
}

// namesPrefix begins the names of kept shapings that affect the answers of name servers.
const namesPrefix = "names-"

func (s *shaping) name() string {
	if s.shape.Names != "" {
		return fmt.Sprint(namesPrefix, s.number)
	}
	return fmt.Sprint("shape-", s.number)
}

func texts(addresses []netip.Addr) (all []string) {
	for _, ip := range addresses {
		all = append(all, ip.String())
	}
	return all
}

func (s *shaping) Passed(ctx context.Context) (map[control.Link]control.Passed, error) {
	s.network.mu.Lock()
	defer s.network.mu.Unlock()
	var mu sync.Mutex
	passed := maps.Clone(s.carried)
	err := control.Parallel(slices.Collect(maps.Keys(s.shapers)), func(node string) error {
		counted, err := s.shapers[node].passed(ctx)
		mu.Lock()
		defer mu.Unlock()
		for _, p := range counted {
			link, err := s.network.linkOf(node, p.Peer, p.Direction)
			if err != nil {
				return err
			}
			if s.shape.Names != "" {
				link.From = control.NameServers
			}
			passed[link] = passed[link].Add(p.total())
		}
		return err
	})
	return passed, err
}

// Heal ends all shapers. Each shaper removes its rules before it ends.
func (s *shaping) Heal(ctx context.Context) error {
	n := s.network
	n.mu.Lock()
	defer n.mu.Unlock()

	var mu sync.Mutex
	err := control.Parallel(slices.Collect(maps.Keys(s.shapers)), func(node string) error {
		mu.Lock()
		made, a := s.shapers[node], n.agents[node]
		mu.Unlock()

		namespace, err := n.engine.Namespace(ctx, node)
		if gone := a == nil || err == nil && namespace != a.namespace; !gone {
			if err := made.End(ctx); err != nil {
				return fmt.Errorf("links: end `agent shape` at %s: %w", node, err)
			}
		} else {
			made.Close() // the rules have disappeared with their network namespace
		}

		mu.Lock()
		defer mu.Unlock()
		delete(s.shapers, node)
		return nil
	})

	if err == nil {
		clear(s.carried)
		n.shapes = slices.DeleteFunc(n.shapes, func(other *shaping) bool { return other == s })
	}
	return err
}

// reshape restarts the shapers of a node that has restarted. The caller must hold Network.mu.
func (n *Network) reshape(ctx context.Context, node string) error {
	var errs []error
	var mu sync.Mutex
	for _, s := range n.shapes {
		if old := s.shapers[node]; old != nil {
			old.Close() // its network namespace is gone
			s.carry(node)
		}
		if len(s.plan[node]) > 0 {
			errs = append(errs, s.begin(ctx, node, &mu))
		}
	}
	return errors.Join(errs...)
}

// redirect is called after the addresses of a node have changed. It restarts the shapers at other nodes that still use the old
// addresses. The caller must hold Network.mu.
func (n *Network) redirect(ctx context.Context, moved string) error {
	var errs []error
	var mu sync.Mutex
	for _, s := range n.shapes {
		for node, links := range s.plan {
			old := s.shapers[node]
			concerned := slices.ContainsFunc(links, func(l control.Link) bool { return l.From == moved || l.To == moved })
			if old == nil || !concerned || node == moved {
				continue
			}
			errs = append(errs, old.End(ctx))
			s.carry(node)
			errs = append(errs, s.begin(ctx, node, &mu))
		}
	}
	return errors.Join(errs...)
}

// carry saves the last counters of a shaper that has ended.
func (s *shaping) carry(node string) {
	for _, p := range s.shapers[node].last {
		if link, err := s.network.linkOf(node, p.Peer, p.Direction); err == nil {
			if s.shape.Names != "" {
				link.From = control.NameServers
			}
			s.carried[link] = s.carried[link].Add(p.total())
		}
	}
	delete(s.shapers, node)
}

// shaper is a running `agent shape`.
type shaper struct {
	*Session
	last []peerPassed
}

type peerPassed struct {
	Peer      netip.Addr    `json:"peer"`
	Direction string        `json:"direction"`
	Held      time.Duration `json:"held_ns"`
	control.Passed
}

func (p peerPassed) total() control.Passed {
	p.Passed.Held = p.Held
	return p.Passed
}

func (s *shaper) passed(ctx context.Context) ([]peerPassed, error) {
	var read []peerPassed
	if err := s.Ask(ctx, nil, &read); err != nil {
		return s.last, err
	}
	s.last = read
	return read, nil
}
