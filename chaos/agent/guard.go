//go:build linux

package main

import (
	"bufio"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"sync"

	"github.com/google/nftables"

	"raftlab/internal/backend/containers"
	"raftlab/internal/backend/rules"
)

// guard keeps the containers of a private copy from reaching anything outside it.
type guard struct {
	containers.Guard
	own    *regexp.Regexp // see ownNames
	decoys decoys

	mu      sync.Mutex
	guarded []*guarded
	report  containers.GuardReport
}

// guarded is a namespace that has the guard's rules.
type guarded struct {
	namespace
	service string
	filter  *nftables.Conn
	queries *packetQueue
}

const (
	guardQueue = 0x9000 // other programs, and the shapers, count from 0
	blockedMax = 1000   // attempts in a report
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
	own, err := ownNames(config)
	if err != nil {
		return err
	}

	g := &guard{Guard: config, own: own}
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

func (g *guard) admit(a arrival, n namespace) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	if slices.ContainsFunc(g.guarded, func(old *guarded) bool { return old.is(n) }) {
		return n.Close()
	}
	g.guarded = slices.DeleteFunc(g.guarded, g.release)

	c := &guarded{namespace: n, service: a.Service}
	names := newLookups(g.Guard, g.own, a.ResolvConf, &g.decoys)
	err := n.enter(func() (err error) {
		if c.filter, err = nftables.New(nftables.AsLasting()); err != nil {
			return fmt.Errorf("open netlink: %w", rules.Explain(err))
		}
		if c.queries, err = openQueue(guardQueue, rules.AnswerMark); err != nil {
			return err
		}
		return rules.AddGuard(c.filter, g.Guard, names.resolvers, guardQueue)
	})
	if err != nil {
		g.fail(err)
		return err
	}

	g.guarded = append(g.guarded, c)
	go func() {
		err := c.queries.receive(func(p queued) { g.answer(c, names, p) })
		g.mu.Lock()
		defer g.mu.Unlock()
		g.fail(err)
	}()
	return nil
}

// answer decides about a DNS query.
func (g *guard) answer(c *guarded, names lookups, p queued) {
	r := names.resolve(p.packet)
	if r.sought != "" {
		g.mu.Lock()
		g.note(containers.Blocked{Service: c.service, Host: r.sought})
		g.mu.Unlock()
	}

	c.queries.decide(p.id, r.passes)
	if r.answer != nil {
		c.queries.inject(r.answer)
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
	return g.report
}

func (g *guard) collect(c *guarded) {
	destinations, err := rules.ReadBlocked(c.filter)
	g.fail(err)
	for _, to := range destinations {
		g.note(containers.Blocked{Service: c.service, Host: cmp.Or(g.decoys.nameAt(to.Addr()), to.Addr().String()), Port: to.Port()})
	}
}

func (g *guard) note(b containers.Blocked) {
	if len(g.report.Blocked) < blockedMax && !slices.Contains(g.report.Blocked, b) {
		g.report.Blocked = append(g.report.Blocked, b)
	}
}

// fail keeps the first error. It takes nil for none.
func (g *guard) fail(err error) {
	if err != nil {
		g.report.Failure = cmp.Or(g.report.Failure, err.Error())
	}
}
