// Package proxy serves the lab. Users begin at package chaos/chaostest.
//
// It forwards TCP connections between nodes, or between clients and nodes, and can hold back, delay or slow down
// the data.
package proxy

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"sync"
	"time"

	"raftlab/internal/harness/control"
	"raftlab/internal/sleep"
)

// Network is a set of links whose connections this process forwards. Network is safe for concurrent use.
//
// A link that is cut holds back all data, and delivers it in order after the heal. No data is lost, because a TCP stream
// cannot have a gap: the kernel retransmits unacknowledged data. After the heal, nodes therefore receive messages that
// were sent during the cut. The Network also holds back the end of a stream, so nodes do not notice during the cut that a
// process has ended.
//
// Package links drops packets instead, which differs in two ways. A cut of one direction also stops the other direction
// of an open stream, because the acknowledgements are dropped. After the heal, dropped data arrives with a delay,
// because a TCP sender waits before it retransmits.
type Network struct {
	ctx     context.Context // ends with Close
	cancel  context.CancelFunc
	running sync.WaitGroup

	mu        sync.Mutex
	listeners []net.Listener
	gates     map[control.Link]*gate // never removed, because a cut may refer to them
	cuts      map[*cut]bool          // active cuts
}

var (
	_ control.Networker = (*Network)(nil)
	_ control.Shaper    = (*Network)(nil)
)

func NewNetwork() *Network {
	n := &Network{gates: map[control.Link]*gate{}, cuts: map[*cut]bool{}}
	n.ctx, n.cancel = context.WithCancel(context.Background())
	return n
}

// Add adds the links between two ends, in both directions. A repeated call of Add has no effect.
func (n *Network) Add(a, b string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, link := range []control.Link{{From: a, To: b}, {From: b, To: a}} {
		if n.gates[link] == nil {
			n.gates[link] = newGate()
		}
	}
}

// directions returns the gates for both directions between two ends. If the link does not exist, directions returns two
// gates that are always open.
func (n *Network) directions(from, to string) (there, back *gate) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if there = n.gates[control.Link{From: from, To: to}]; there == nil {
		return newGate(), newGate()
	}
	return there, n.gates[control.Link{From: to, To: from}]
}

// Listen accepts connections at a new local address until Close, and calls `serve` for each connection. Listen closes the
// connection when `serve` returns.
func (n *Network) Listen(serve func(client *net.TCPConn)) (address string, err error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", fmt.Errorf("proxy: %w", err)
	}

	n.mu.Lock()
	defer n.mu.Unlock()
	if n.ctx.Err() != nil {
		return "", errors.Join(errors.New("proxy: the network is closed"), l.Close())
	}
	n.listeners = append(n.listeners, l)

	n.running.Go(func() {
		for n.ctx.Err() == nil {
			conn, err := l.Accept()
			if err != nil { // the listener is closed, or this process has too many open files
				sleep.For(n.ctx, 10*time.Millisecond)
				continue
			}
			n.running.Go(func() {
				defer n.closing(conn)()
				serve(conn.(*net.TCPConn))
			})
		}
	})
	return l.Addr().String(), nil
}

// closing registers conn, so that Network.Close closes it. The returned function closes conn earlier.
func (n *Network) closing(conn net.Conn) func() {
	stop := context.AfterFunc(n.ctx, func() { conn.Close() })
	return func() { stop(); conn.Close() }
}

// Forward connects a client to the address of a node, and returns when both directions have ended. Forward calls
// `accepted` before it forwards the first byte.
func (n *Network) Forward(br *bufio.Reader, client *net.TCPConn, from, to, address string, accepted func() error) error {
	dialer := net.Dialer{Timeout: 5 * time.Second}
	conn, err := dialer.DialContext(n.ctx, "tcp", address)
	if err != nil {
		return err
	}
	defer n.closing(conn)()
	if err := accepted(); err == nil {
		there, back := n.directions(from, to)
		carry(n.ctx, br, client, conn.(*net.TCPConn), there, back)
	}
	return nil
}

// AwaitOpen waits until neither direction is cut, and returns true. AwaitOpen returns false if the client closes its
// connection or the Network is closed. Until AwaitOpen returns, the client must not send data, because AwaitOpen reads
// from the connection to notice that the client has closed it.
func (n *Network) AwaitOpen(client *net.TCPConn, from, to string) bool {
	there, back := n.directions(from, to)
	for _, g := range []*gate{there, back} {
		select {
		case <-g.passable():
			continue
		default:
		}

		g.hold()
		gone := make(chan struct{})
		var watch sync.WaitGroup
		watch.Go(func() {
			if _, err := client.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) {
				close(gone)
			}
		})

		open := false
		select {
		case <-g.passable():
			open = true
		case <-gone:
		case <-n.ctx.Done():
		}

		client.SetReadDeadline(time.Unix(1, 0))
		watch.Wait()
		client.SetReadDeadline(time.Time{})
		if !open {
			return false
		}
	}
	return true
}

func (n *Network) Close() {
	n.cancel()
	n.mu.Lock()
	for _, l := range n.listeners {
		l.Close()
	}
	n.mu.Unlock()
	n.running.Wait()
}

// cut is the result of one call of Network.Cut. Network.mu guards the fields.
type cut struct {
	network *Network
	before  map[control.Link]uint64 // value of gate.held for each link when the cut began; empty after the heal
}

// check returns an error if a link does not exist. The caller must hold n.mu.
func (n *Network) check(links []control.Link) error {
	for _, link := range links {
		if n.gates[link] == nil {
			return fmt.Errorf("proxy: there is no link from %q to %q", link.From, link.To)
		}
	}
	return nil
}

// Cut holds back all data on these links until the returned Cut is healed. If Cut returns an error, no link is cut.
func (n *Network) Cut(_ context.Context, links []control.Link) (control.Cut, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if err := n.check(links); err != nil {
		return nil, err
	}
	c := &cut{network: n, before: map[control.Link]uint64{}}
	for _, link := range links {
		if _, twice := c.before[link]; !twice {
			c.before[link] = n.gates[link].shut()
		}
	}
	n.cuts[c] = true
	return c, nil
}

func (n *Network) Restore(context.Context) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	for c := range n.cuts {
		c.heal()
	}
	return nil
}

func (c *cut) Dropped(context.Context) (map[control.Link]uint64, error) {
	c.network.mu.Lock()
	defer c.network.mu.Unlock()
	dropped := maps.Clone(c.before)
	for link, before := range c.before {
		dropped[link] = c.network.gates[link].withheld() - before
	}
	return dropped, nil
}

func (c *cut) Heal(context.Context) error {
	c.network.mu.Lock()
	defer c.network.mu.Unlock()
	c.heal()
	return nil
}

func (c *cut) heal() {
	for link := range c.before {
		c.network.gates[link].open()
	}
	clear(c.before)
	delete(c.network.cuts, c)
}
