//go:build linux

package main

import (
	"bufio"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"os"
	"slices"
	"sync"

	"github.com/google/nftables"
	"golang.org/x/sys/unix"

	"raftlab/internal/backend/containers"
	"raftlab/internal/backend/egress"
	"raftlab/internal/backend/rules"
)

// guard keeps the containers of a private copy from reaching anything outside it.
type guard struct {
	containers.Guard
	monitor *egress.Monitor

	mu      sync.Mutex
	guarded []*guarded
	allowed []netip.AddrPort // are open in every namespace, because services pass addresses on to each other
	arrived []string
	failure string
}

// guarded is a namespace that has the guard's rules.
type guarded struct {
	namespace
	service string
	filter  *nftables.Conn
	queries *packetQueue
}

const (
	guardQueue  = 0x9000  // other programs, and the shapers, count from 0
	queueLength = 1 << 16 // packets

	// gatewayName stands for the gateways of the copy, whose addresses differ from run to run. Docker has this word for the host.
	gatewayName = "host-gateway"
)

// installGate puts the agent into the volume from which the containers of a copy start it.
func installGate() error {
	self, err := os.ReadFile("/proc/self/exe")
	if err != nil {
		return err
	}
	return errors.Join(os.WriteFile(containers.GateAgent, self, 0o755), os.Chmod(containers.GateAgent, 0o755))
}

// runGuard guards each namespace that a gate hands over, and prints a containers.GuardReport after each line on stdin. When stdin ends,
// the rules stay, and no container can start any more.
func runGuard(config containers.Guard, stdin io.Reader, stdout io.Writer) error {
	g := newGuard(config)
	gates, err := serveGates(guardSocket, g.admit)
	if err != nil {
		return err
	}
	defer gates.Close()

	fmt.Fprintln(stdout, `"ready"`)
	for lines := bufio.NewScanner(stdin); lines.Scan(); {
		if err := json.NewEncoder(stdout).Encode(g.currentReport()); err != nil {
			return err
		}
	}
	return nil
}

func newGuard(config containers.Guard) *guard {
	g := &guard{Guard: config, monitor: egress.NewMonitor(config.Rules)}
	for _, to := range config.Allowed {
		if address, err := netip.ParseAddr(to.Host); err == nil {
			g.learn(address, to.Host)
		}
	}
	for _, gateway := range config.Gateways {
		g.learn(gateway, gatewayName)
	}
	return g
}

func (g *guard) admit(a arrival, n namespace) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	if !slices.Contains(g.arrived, a.Service) {
		g.arrived = append(g.arrived, a.Service)
	}
	if slices.Contains(g.Unguarded, a.Service) || slices.ContainsFunc(g.guarded, func(old *guarded) bool { return old.is(n) }) {
		return n.Close()
	}

	g.guarded = slices.DeleteFunc(g.guarded, g.release)
	for address, names := range egress.HostsIn(a.Hosts) {
		g.learn(address, names...)
	}

	c := &guarded{namespace: n, service: a.Service}
	names := newLookups(g.Guard, g.monitor, a)
	err := n.enter(func() (err error) {
		if c.filter, err = nftables.New(nftables.AsLasting()); err != nil {
			return fmt.Errorf("open netlink: %w", rules.Explain(err))
		}
		if c.queries, err = openQueue(guardQueue, queueLength, 0); err != nil { // a query must not pass a full queue
			return err
		}
		if err = c.queries.enableInjection(rules.AnswerMark); err != nil {
			return err
		}
		if err = rules.AddGuard(c.filter, g.Guard, names.resolvers, guardQueue); err != nil {
			return err
		}
		return rules.Allow(c.filter, g.Guard, g.allowed...)
	})
	if err != nil {
		g.fail(err)
		return err
	}

	g.guarded = append(g.guarded, c)
	go func() {
		err := c.queries.receive(func(p queued) { g.take(c, names, p) })
		g.mu.Lock()
		defer g.mu.Unlock()
		g.fail(err)
	}()
	return nil
}

// take decides about a DNS query. An answer passes once the allowed ports of its addresses are open.
func (g *guard) take(c *guarded, names lookups, p queued) {
	if p.hook == unix.NF_INET_LOCAL_IN {
		spellings, addresses := names.allowedIn(p.packet)
		g.mu.Lock()
		for _, address := range addresses {
			g.learn(address, spellings...)
		}
		g.mu.Unlock()
		c.queries.decide(p.id, true)
		return
	}

	r := names.resolve(p.packet)
	c.queries.decide(p.id, r.passes)
	if r.answer != nil {
		c.queries.inject(r.answer)
	}
}

// learn notes the names of an address, and opens the ports that the project allows for them. The caller holds g.mu.
func (g *guard) learn(address netip.Addr, names ...string) {
	g.monitor.Name(address, names...)
	for _, port := range openPorts(g.Access, names) {
		to := netip.AddrPortFrom(address, port)
		if slices.Contains(g.allowed, to) {
			continue
		}

		g.allowed = append(g.allowed, to)
		for _, c := range g.guarded {
			g.fail(rules.Allow(c.filter, g.Guard, to))
		}
	}
}

// release closes the namespace of a container that has exited, and keeps its attempts.
func (g *guard) release(c *guarded) (released bool) {
	if !c.abandoned() {
		return false
	}
	g.collect(c)
	c.queries.close()
	c.filter.CloseLasting()
	c.Close()
	return true
}

func (g *guard) currentReport() containers.GuardReport {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, c := range g.guarded {
		g.collect(c)
	}
	return containers.GuardReport{Question: g.monitor.Question(), Arrived: slices.Clone(g.arrived), Failure: g.failure}
}

func (g *guard) collect(c *guarded) {
	destinations, err := rules.ReadBlocked(c.filter)
	g.fail(err)
	for _, to := range destinations {
		g.monitor.Blocked(c.service, to)
	}
}

// fail keeps the first error. It takes nil for none.
func (g *guard) fail(err error) {
	if err != nil {
		g.failure = cmp.Or(g.failure, err.Error())
	}
}
