package virtual

import (
	"context"
	"fmt"
	"hash/fnv"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"runtime"
	"slices"
	"strconv"
	"sync"
	"syscall"
	"time"

	"raftlab/harness"
)

// network connects hosts in memory. Its mutex is never held during a wait: goroutines wait for a sync.Cond, so that the clock of the
// bubble can advance.
type network struct {
	seed    uint64
	latency time.Duration // mean latency in one direction
	buffer  int           // see Backend.Buffer
	limits  limits

	mu     sync.Mutex // guards everything below, and the fields of hosts, listeners, links and connections
	hosts  map[string]*host
	ips    map[string]string // name of each host by its IP address
	links  map[harness.Link]*link
	cuts   []*cut
	opened uint64     // number of connections so far
	dials  int        // number of calls of Node.DialContext
	dialed *sync.Cond // wakes every dial that waits
	resent time.Time  // when the last connection between nodes sends again what a healed cut has dropped

	requests uint64 // number of dials so far
}

func newNetwork(seed uint64, latency time.Duration) *network {
	n := &network{seed: seed, latency: latency, buffer: window, hosts: map[string]*host{}, ips: map[string]string{}, links: map[harness.Link]*link{}}
	n.dialed = sync.NewCond(&n.mu)
	return n
}

// host is the network of one process. After the end of the process, every call fails, except Accept.
type host struct {
	net       *network
	name      string
	ip        net.IP
	dead      bool
	off       bool   // the machine has lost its power
	calls     uint64 // after the death
	listeners map[int]*listener
	bound     map[int]*socket     // by the port of UDP
	conns     map[uint64]*conn    // by the order in which they were opened
	requests  map[uint64]*request // by the order in which they began
	port      int                 // last port that the host has chosen itself
	listened  []int               // ports at which the process has ever listened
}

// start returns the network of a new process. Processes with the same name have the same IP address.
func (n *network) start(name string) *host {
	n.mu.Lock()
	defer n.mu.Unlock()
	h := &host{net: n, name: name, listeners: map[int]*listener{}, conns: map[uint64]*conn{}, requests: map[uint64]*request{}, port: 32767}
	if old := n.hosts[name]; old != nil {
		h.ip = old.ip
	} else {
		number := len(n.ips) + 1
		h.ip = net.IPv4(10, 0, byte(number>>8), byte(number))
		n.ips[h.ip.String()] = name
	}
	n.hosts[name] = h
	return h
}

// callsAfterDeath is how often a process may call the network after its end. Then its goroutine ends, because a loop that ignores
// errors would stop the virtual clock.
const callsAfterDeath = 1000

// alive returns an error if the process has ended. The caller must hold the mutex of the network, and unlock it with defer.
func (h *host) alive() error {
	if !h.dead {
		return nil
	}
	if h.calls++; h.calls > callsAfterDeath {
		runtime.Goexit()
	}
	return net.ErrClosed
}

// kill closes all connections of the host, as Linux does at the end of a process.
func (h *host) kill() {
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	h.killLocked()
}

func (h *host) killLocked() {
	if h.dead {
		return
	}
	h.dead = true
	for _, l := range sorted(h.listeners) {
		l.end()
	}
	for _, c := range sorted(h.conns) {
		c.end(io.EOF)
	}
	for _, r := range sorted(h.requests) {
		r.changed.Broadcast()
	}
	h.net.dialed.Broadcast()
}

// ports returns the ports at which the process has ever listened.
func (h *host) ports() []int {
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	return slices.Clone(h.listened)
}

func (h *host) freePort() int {
	for {
		if h.port++; h.port > 65535 {
			h.port = 32768
		}
		if h.listeners[h.port] == nil {
			return h.port
		}
	}
}

// link is the connection between two hosts in one direction.
type link struct {
	cuts   int    // partitions and pauses that stop the link
	drops  int    // the partitions among them
	held   uint64 // number of chunks and connection requests that cuts have stopped
	dials  int
	shapes []*shaping
	heals  int       // how often the link has lost a shape that could delay it for long
	free   time.Time // when a link with limited bandwidth has sent everything
}

func (n *network) link(from, to string) *link {
	l := n.links[harness.Link{From: from, To: to}]
	if l == nil {
		l = &link{}
		n.links[harness.Link{From: from, To: to}] = l
	}
	return l
}

// delay returns the latency of one chunk, and whether the chunk was lost at first. The latency has random nanoseconds, so that hardly ever
// two events have the same time. The order of events then depends on the seed, and not on the scheduler.
func (n *network) delay(l *link, random *rand.Rand, bytes int) (d time.Duration, lost bool) {
	d = n.latency/2 + time.Duration(random.Int64N(int64(n.latency)))
	for _, s := range l.shapes {
		more, again := s.draw(l, random, bytes)
		d, lost = d+more, lost || again
	}
	return d, lost
}

// resolve splits an address such as "n2:7000". As on a real host, localhost and an empty name stand for the host itself.
func (h *host) resolve(network, address string) (name string, port int, err error) {
	if network != "tcp" && network != "tcp4" {
		return "", 0, net.UnknownNetworkError(network)
	}
	name, text, err := net.SplitHostPort(address)
	if err != nil {
		return "", 0, err
	}
	if port, err = strconv.Atoi(text); err != nil || port < 0 || port > 65535 {
		return "", 0, &net.AddrError{Err: "invalid port", Addr: address}
	}
	ip := net.ParseIP(name)
	switch {
	case name == "" || name == "localhost" || ip != nil && (ip.IsLoopback() || ip.IsUnspecified()):
		return h.name, port, nil
	case ip != nil && h.net.ips[ip.String()] != "":
		return h.net.ips[ip.String()], port, nil
	case h.net.hosts[name] == nil:
		return "", 0, &net.DNSError{Err: "no such host in the virtual network", Name: name, IsNotFound: true}
	}
	return name, port, nil
}

// request is a dial in progress. It has its own condition, because thousands of dials may wait for their next try in a long partition.
type request struct {
	there, back *link
	at          time.Time // of the next try; zero before the first loss
	changed     *sync.Cond
}

func (r *request) wake() {
	r.changed.L.Lock()
	defer r.changed.L.Unlock()
	r.changed.Broadcast()
}

// connectTimeouts contains the seconds that Linux waits after each request for a connection, before it gives up (tcp_syn_retries and
// tcp_syn_linear_timeouts in Documentation/networking/ip-sysctl.rst).
var connectTimeouts = [...]time.Duration{1, 1, 1, 1, 1, 2, 4, 8, 16, 32, 64}

// dial connects to an address such as "n2:7000". If a cut drops the request or the answer, dial tries again after a timeout.
func (h *host) dial(ctx context.Context, network, address string) (net.Conn, error) {
	n := h.net
	n.mu.Lock()
	defer n.mu.Unlock()
	if h.name != harness.ClientSide {
		n.dials++
	}
	fail := func(err error) (net.Conn, error) {
		return nil, &net.OpError{Op: "dial", Net: network, Addr: unresolved(address), Err: err}
	}
	if err := h.alive(); err != nil { // what a killed process still sends is no evidence of a cut
		return fail(err)
	}
	name, port, err := h.resolve(network, address)
	if err != nil {
		return fail(err)
	}
	there, back := n.link(h.name, name), n.link(name, h.name)
	there.dials++
	random := rand.New(rand.NewPCG(n.seed, hash(h.name, name, there.dials)))
	r := &request{there: there, back: back, changed: sync.NewCond(&n.mu)}
	n.requests++
	h.requests[n.requests] = r
	defer delete(h.requests, n.requests)
	defer context.AfterFunc(ctx, func() { r.wake(); n.wakeDials() })()
	if err := h.awaitPath(ctx, r, name, random); err != nil {
		return fail(err)
	}
	for arrived := (time.Time{}); !past(arrived); { // the heal of a slow link can bring the answer earlier
		question, _ := n.delay(there, random, 0)
		answer, _ := n.delay(back, random, 0)
		if at := time.Now().Add(question + answer); arrived.IsZero() || at.Before(arrived) {
			arrived = at
			time.AfterFunc(time.Until(arrived), n.wakeDials)
		}
		heals := there.heals + back.heals
		if err := h.await(ctx, n.dialed, func() bool { return past(arrived) || there.heals+back.heals > heals }); err != nil {
			return fail(err)
		}
	}
	if err := h.alive(); err != nil {
		return fail(err)
	}
	remote := n.hosts[name]
	l := remote.listeners[port]
	if l == nil {
		return fail(os.NewSyscallError("connect", syscall.ECONNREFUSED))
	}
	return l.connect(h, there, back, random), nil
}

// awaitPath repeats a request until no cut stops it, and the machine with this name has power. The caller holds the mutex of the network.
func (h *host) awaitPath(ctx context.Context, r *request, name string, random *rand.Rand) (err error) {
	n, there, back := h.net, r.there, r.back
	if there.cuts > 0 {
		there.held++
	} else if back.cuts > 0 {
		back.held++
	}
	for try := 0; err == nil && (there.cuts+back.cuts > 0 || n.hosts[name].off); {
		switch {
		case there.drops+back.drops == 0 && !n.hosts[name].off: // a pause
			err = h.await(ctx, n.dialed, func() bool { return there.cuts+back.cuts == 0 || there.drops+back.drops > 0 })
		case try == len(connectTimeouts):
			err = os.NewSyscallError("connect", syscall.ETIMEDOUT)
		default:
			r.at = time.Now().Add(connectTimeouts[try]*time.Second + time.Duration(random.Int64N(int64(n.latency))))
			timer := time.AfterFunc(time.Until(r.at), r.wake)
			err = h.await(ctx, r.changed, func() bool { return past(r.at) })
			timer.Stop()
			try++
		}
	}
	return err
}

// await waits in a dial until done returns true. The caller holds the mutex of the network.
func (h *host) await(ctx context.Context, changed *sync.Cond, done func() bool) error {
	for !done() {
		if err := ctx.Err(); err != nil {
			return err
		}
		if err := h.alive(); err != nil {
			return err
		}
		changed.Wait()
	}
	return nil
}

func (n *network) wakeDials() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.dialed.Broadcast()
}

func hash(from, to string, number int) uint64 {
	h := fnv.New64a()
	fmt.Fprintf(h, "%s %s %d", from, to, number)
	return h.Sum64()
}

// unresolved is an address that only appears in errors.
type unresolved string

func (unresolved) Network() string  { return "tcp" }
func (u unresolved) String() string { return string(u) }
