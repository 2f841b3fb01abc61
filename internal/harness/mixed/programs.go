package mixed

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"maps"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"raftlab/internal/sorted"
	"raftlab/linearizability"
	raftd "raftlab/node/client"
)

// programs are the Go clients of an application, and what its roles remember between two operations.
type programs struct {
	Application
	Cluster
	addresses map[string]string // by node

	life context.Context // ends with the programs
	end  context.CancelFunc

	first, second, watching *raftd.Client            // the first one stands in for the others unless they were drawn
	pinned                  map[string]*raftd.Client // by the only node that it knows

	lastAsked    atomic.Value // the node of the latest request on a register
	room         room
	sum          sum
	tree         string                      // the value of the lister's keys; empty if unknown
	listingBroke time.Time                   // when a listing may last have broken off, by an error or a restart
	holder       atomic.Pointer[raftd.Lease] // the latest
}

func startPrograms(a Application, c Cluster, addresses map[string]string) (*programs, error) {
	p := &programs{Application: a, Cluster: c, addresses: addresses, pinned: map[string]*raftd.Client{}}
	p.life, p.end = context.WithCancel(context.Background())
	p.sum.key = fmt.Sprint("sum/", len(addresses))

	var failure error
	start := func(name string, connect connector, addresses ...string) *raftd.Client {
		started, err := p.newClient(name, connect, addresses)
		failure = cmp.Or(failure, err)
		if err == nil {
			context.AfterFunc(p.life, started.Close)
		}
		return started
	}

	p.first = start("first", p.connect, p.allAddresses()...)
	p.second = p.first
	p.watching = p.first
	if a.hasSecond {
		p.second = start("second", p.connect, p.allAddresses()...)
	}
	if a.hasBalancer {
		p.watching = start("watching", p.roundRobin(), "balancer:1")
	}
	for node, address := range sorted.All(addresses) {
		p.pinned[node] = start(node, p.connect, address)
	}
	return p, failure
}

func (p *programs) allAddresses() []string { return slices.Sorted(maps.Values(p.addresses)) }

// connector opens a connection for a Go client.
type connector func(ctx context.Context, address string) (net.Conn, error)

func (p *programs) connect(ctx context.Context, address string) (net.Conn, error) {
	conn, err := p.Dial(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	return &connection{Conn: conn, address: address}, nil
}

// connection is one to a node.
type connection struct {
	net.Conn
	address string
	closed  atomic.Bool
}

func (c *connection) Close() error {
	c.closed.Store(true)
	return c.Conn.Close()
}

// newClient returns a Go client whose random choices repeat in virtual time, and whose dials never begin at the same instant.
func (p *programs) newClient(name string, connect connector, addresses []string) (*raftd.Client, error) {
	seed := sha256.Sum256(fmt.Append(nil, name, time.Now().UnixNano()))
	apart := time.Duration(binary.BigEndian.Uint16(seed[:]))
	var dials atomic.Int64

	dial := func(ctx context.Context, _, address string) (net.Conn, error) {
		time.Sleep(apart + time.Duration(dials.Add(1)%1000))
		return connect(ctx, address)
	}
	return raftd.New(raftd.Config{Nodes: addresses, Token: p.Token, Dial: dial, Random: rand.NewChaCha8(seed)})
}

// contextOf returns the context of an operation, which ends with the programs. A drawn role gets twice the time of a caller, because it
// makes several calls, and waits in between.
func (p *programs) contextOf(ctx context.Context, op linearizability.Operation) (context.Context, context.CancelFunc) {
	deadline, _ := ctx.Deadline()
	timeout := time.Until(deadline)
	if p.roleOf(op.Client) != callers {
		timeout *= 2
	}

	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), timeout)
	forget := context.AfterFunc(p.life, func() {
		time.Sleep(time.Duration(1+op.Client) * 10_007 * time.Nanosecond) // see bubble.Apart
		cancel()
	})
	return ctx, func() {
		forget()
		cancel()
	}
}

// programOf returns the Go client of an operation on a register, and reports whether it knows only the operation's node. The lab keeps
// the clients with even numbers at their nodes.
func (p *programs) programOf(op linearizability.Operation) (_ *raftd.Client, isPinned bool) {
	switch {
	case p.hasPinned && op.Client%6 == 0:
		return p.pinned[op.Node], true
	case op.Client%6 == 1:
		return p.second, false
	}
	return p.first, false
}

// room paces large writes, so that they take at most a third of each link between nodes.
type room struct {
	mu     sync.Mutex
	freeAt time.Time
}

// awaitRoom returns nil when the caller may write so many bytes.
func (p *programs) awaitRoom(ctx context.Context, bytes int) error {
	p.room.mu.Lock()
	wait := max(0, time.Until(p.room.freeAt))
	p.room.freeAt = time.Now().Add(wait + 3*p.replicationTime(bytes))
	p.room.mu.Unlock()
	return pause(ctx, wait)
}
