// Package network is the network of virtual time: TCP and UDP between hosts in memory, with the timers of Linux and the faults of the lab.
// It knows neither disks nor processes.
package network

import (
	"fmt"
	"hash/fnv"
	"io"
	"math/rand/v2"
	"net"
	"net/netip"
	"runtime"
	"slices"
	"strconv"
	"sync"
	"time"

	"raftlab/harness/cluster/virtual/internal/limit"
	"raftlab/internal/harness/control"
	"raftlab/internal/sorted"
)

// Network connects hosts in memory. Its mutex is never held during a wait: goroutines wait for a sync.Cond, so that the clock of the
// bubble can advance.
type Network struct {
	seed    uint64
	latency time.Duration // mean latency in one direction
	buffer  int           // see Backend.Buffer
	limits  *limit.Set

	mu     sync.Mutex // guards everything below, and the fields of hosts, listeners, links and connections
	hosts  map[string]*Host
	ips    map[string]string // name of each host by its IP address
	chosen netip.Addr        // the last address that the network has chosen
	links  map[control.Link]*link
	cuts   []*Cut
	opened uint64    // number of connections so far
	dials  int       // number of calls of Node.DialContext
	resent time.Time // when the last connection between nodes sends again what a healed cut has dropped

	bufferMax int    // see LimitBuffers
	requests  uint64 // number of dials so far
	tap       *Tap   // may be nil

	containers bool // see EndHostsAsContainers

	bandwidth, clientBandwidth int // see LimitBandwidth
}

// New returns a network without hosts. Each connection holds `buffer` bytes in each direction.
func New(seed uint64, latency time.Duration, buffer int, limits *limit.Set) *Network {
	n := &Network{seed: seed, latency: latency, buffer: buffer, limits: limits, chosen: netip.AddrFrom4([4]byte{10})}
	n.hosts = map[string]*Host{}
	n.ips = map[string]string{}
	n.links = map[control.Link]*link{}
	return n
}

// NewLoopback returns the host 127.0.0.1 of a process. It has a network of its own, which no fault reaches.
func NewLoopback(seed uint64) *Host {
	h := New(seed, 20*time.Microsecond, Window, &limit.Set{}).Start("localhost")
	h.IP = net.IPv4(127, 0, 0, 1)
	return h
}

// Random returns random numbers that depend only on the seed of the network and on the arguments.
func (n *Network) Random(name, purpose string, number int) *rand.Rand {
	return rand.New(rand.NewPCG(n.seed, hash(name, purpose, number)))
}

// Hosts returns the latest host of each name, in the order of the names.
func (n *Network) Hosts() []*Host {
	n.mu.Lock()
	defer n.mu.Unlock()
	return sorted.Values(n.hosts)
}

// Dials returns how often nodes have tried to connect.
func (n *Network) Dials() int {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.dials
}

// Host is the network of one process. After the end of the process, every call fails, except Accept.
type Host struct {
	net       *Network
	Name      string
	IP        net.IP
	dead      bool
	off       bool   // the machine has lost its power
	calls     uint64 // after the death
	listeners ports[*Listener]
	bound     ports[*Binding]     // of UDP
	conns     map[uint64]*Conn    // by the order in which they were opened
	ended     []endedConn         // by the order in which they were closed
	requests  map[uint64]*request // by the order in which they began
	port      int                 // last port that the host has chosen itself
	listened  []int               // ports at which the process has ever listened

	lastDatagram time.Time // when it arrives; only for the loopback host
}

// Start returns the network of a new process. Processes with the same name have the same IP address.
func (n *Network) Start(name string) *Host {
	n.mu.Lock()
	defer n.mu.Unlock()

	h := &Host{net: n, Name: name, conns: map[uint64]*Conn{}, requests: map[uint64]*request{}, port: 32767}
	h.listeners = ports[*Listener]{}
	h.bound = ports[*Binding]{}
	if old := n.hosts[name]; old != nil {
		h.IP = old.IP
	} else {
		h.IP = n.freeAddress(name)
	}
	n.hosts[name] = h
	return h
}

// callsAfterDeath is how often a process may call the network after its end. Then its goroutine ends, because a loop that ignores
// errors would stop the virtual clock.
const callsAfterDeath = 1000

// alive returns an error if the process has ended. The caller must hold the mutex of the network, and unlock it with defer.
func (h *Host) alive() error {
	if !h.dead {
		return nil
	}
	h.calls++
	if h.calls > callsAfterDeath {
		runtime.Goexit()
	}
	return net.ErrClosed
}

// Kill closes all connections of the host, as Linux does at the end of a process.
func (h *Host) Kill() {
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	h.killLocked()
}

// KillAfter is Kill after a call of last, during which the host sends nothing.
func (h *Host) KillAfter(last func()) {
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	last()
	h.killLocked()
}

func (h *Host) killLocked() {
	if h.dead {
		return
	}

	h.dead = true
	if h.net.containers {
		h.vanishBehindCuts()
	}
	for _, l := range slices.Concat(sorted.Values(h.listeners)...) {
		l.end()
	}
	for _, c := range sorted.Values(h.conns) {
		c.end(io.EOF)
	}
	for _, r := range sorted.Values(h.requests) {
		r.changed.Broadcast()
	}
}

// Ports returns the ports at which the process has ever listened.
func (h *Host) Ports() []int {
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	return slices.Clone(h.listened)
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

func (n *Network) link(from, to string) *link {
	l := n.links[control.Link{From: from, To: to}]
	if l == nil {
		l = &link{}
		n.links[control.Link{From: from, To: to}] = l
	}
	return l
}

// delay returns the latency of one chunk, and whether the chunk was lost at first. The latency has random nanoseconds, so that hardly ever
// two events have the same time. The order of events then depends on the seed, and not on the scheduler.
func (n *Network) delay(l *link, random *rand.Rand, bytes int) (d time.Duration, lost bool) {
	d = n.latency/2 + time.Duration(random.Int64N(int64(n.latency)))
	for _, s := range l.shapes {
		more, again := s.draw(l, random, bytes)
		d += more
		lost = lost || again
	}
	return d, lost
}

// resolve splits an address such as "n2:7000". As on a real host, localhost and an empty name stand for the host itself.
func (h *Host) resolve(network, address string) (name string, port int, err error) {
	if network != "tcp" && network != "tcp4" {
		return "", 0, net.UnknownNetworkError(network)
	}
	name, text, err := net.SplitHostPort(address)
	if err != nil {
		return "", 0, err
	}
	port, err = strconv.Atoi(text)
	if err != nil || port < 0 || port > 65535 {
		return "", 0, &net.AddrError{Err: "invalid port", Addr: address}
	}

	ip := net.ParseIP(name)
	ownAddress := ip != nil && (ip.IsLoopback() || ip.IsUnspecified())
	switch {
	case name == "" || name == "localhost" || ownAddress:
		return h.Name, port, nil
	case ip != nil && h.net.ips[ip.String()] != "":
		return h.net.ips[ip.String()], port, nil
	case h.net.hosts[name] == nil:
		return "", 0, &net.DNSError{Err: "no such host in the virtual network", Name: name, IsNotFound: true}
	}
	return name, port, nil
}

func hash(from, to string, number int) uint64 {
	h := fnv.New64a()
	fmt.Fprintf(h, "%s %s %d", from, to, number)
	return h.Sum64()
}
