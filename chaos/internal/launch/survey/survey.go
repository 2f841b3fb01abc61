// Package survey checks what `raftlab init` has guessed from a compose file against the running project: on which ports each container
// listens, which containers answer the client program, and which of them take writes.
//
// A [Survey] polls the containers until every node listens on its port and one accepts a write, or its Patience runs out. It then finds out
// which containers belong to the same store, with these terms:
//
//   - A writer is a container that accepts a put. A replica refuses it, and says that it is a follower or read-only.
//   - The origin is the writer with which the others are compared: normally the first node that accepts writes.
//   - Another writer shares the origin's data if it returns the key that was written to the origin. If it lacks that key, it is separate.
//   - A container is open while waiting longer could still reveal its role.
//   - A copy is a private instance of the project that the lab has started.
//
// Start with [Survey.Ask].
package survey

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"raftlab/harness"
	"raftlab/harness/cluster/docker"
	"raftlab/harness/starter"
	"raftlab/internal/sleep"
)

// Project has all containers of a compose project as nodes. The address of a node has the port that the settings select, or 0.
type Project interface {
	Nodes() []harness.Node
	Probe(ctx context.Context, name string) (harness.Probe, error)
	Health(ctx context.Context, name string) (docker.Health, error)
	Listening(ctx context.Context) (map[string][]int, error)
	EndpointOf(ctx context.Context, name string, port int) (string, error)
}

// Survey asks one project. The client writes only to the nodes and, in a copy of the project, to services that run the same program.
// Any other service may be a proxy to a database that the lab does not own.
type Survey struct {
	Services   []starter.Service
	Nodes      []string // names of services
	Named      bool     // the user has chosen the nodes, so the survey asks no other service, and changes only their ports
	NoFailover bool
	// Dial returns a client that knows only this endpoint, so that it cannot turn to another node.
	Dial     func(name, endpoint string) (harness.Client, error)
	Patience time.Duration // for a node to listen on its port, and for the first write

	containers []*container
	key        string
	waits      atomic.Value // a string
}

// container is what the survey knows of one container.
type container struct {
	name, service string
	node, asked   bool // node: the settings list it as a node; asked: the survey may send requests to it
	selected      int  // the port in the settings; 0 if they select none
	clients       map[string]harness.Client

	ended    bool
	exit     int
	starting string // why its health check has not passed
	listens  []int
	answer
}

// hasPort reports whether the container listens where a run would connect.
func (c *container) hasPort() bool { return slices.Contains(c.listens, c.selected) }

const (
	interval = 500 * time.Millisecond
	// settle is the time that the other containers get when all nodes listen and one takes writes. A Sentinel announces itself every
	// two seconds.
	settle = 5 * time.Second
)

// Ask returns what the project has shown. `copied` means that the lab has started the project. If no node takes a write in time, Ask
// returns an error.
func (s *Survey) Ask(ctx context.Context, p Project, copied bool) (Result, error) {
	s.enlist(p, copied)
	defer s.close()
	var formed time.Time
	for began := time.Now(); ; {
		over := time.Since(began) >= s.Patience
		err := s.look(ctx, p)
		if err == nil {
			err = s.stopped(copied)
		}
		if err == nil && (over || !slices.ContainsFunc(s.containers, (*container).starts)) { // some systems never form after an early write
			err = s.askAll(ctx, p)
		}

		if ctx.Err() != nil {
			return Result{}, context.Cause(ctx)
		} else if err != nil { // the run reports a cause that concerns it too
			return Result{Unsure: []string{"init could not check the nodes and their ports: " + err.Error()}}, nil
		}

		waits := s.missing()
		if waits != "" {
			formed = time.Time{}
		} else if formed.IsZero() {
			formed = time.Now()
		}
		switch {
		case over && s.origin() == nil:
			return Result{}, fmt.Errorf("no node accepted a write within %v: "+
				"either the system didn't start (see nodes/*/log in the run directory), "+
				"or the client program doesn't match it: %s", s.Patience, waits)
		case over, waits == "" && (time.Since(formed) >= settle || !slices.ContainsFunc(s.containers, (*container).open)):
			return s.conclude(), nil
		}

		s.waits.Store(waits)
		sleep.For(ctx, interval)
	}
}

// Waits says what Ask waits for. Another goroutine may call it.
func (s *Survey) Waits(context.Context) string {
	waits, _ := s.waits.Load().(string)
	return cmp.Or(waits, "probing the containers for their ports and roles")
}

// enlist fills s.containers from the project, and decides which of them may get requests.
func (s *Survey) enlist(p Project, copied bool) {
	s.key = fmt.Sprintf("raftlab-%d-", time.Now().UnixNano())
	for _, service := range s.Services {
		node := slices.Contains(s.Nodes, service.Name)
		alike := slices.ContainsFunc(s.Services, func(other starter.Service) bool {
			return slices.Contains(s.Nodes, other.Name) && service.Resembles(other)
		})
		for _, n := range p.Nodes() {
			if s.serviceOf(n.Name) == service.Name {
				_, port, _ := net.SplitHostPort(n.Address)
				selected, _ := strconv.Atoi(port)
				candidate := copied && alike && !s.Named
				s.containers = append(s.containers, &container{
					name: n.Name, service: service.Name, node: node, asked: node || candidate,
					selected: selected, clients: map[string]harness.Client{},
				})
			}
		}
	}
}

// serviceOf returns the service of a container. The containers of a service with several have names such as db-2.
func (s *Survey) serviceOf(name string) string {
	if slices.ContainsFunc(s.Services, func(service starter.Service) bool { return service.Name == name }) {
		return name
	}
	return name[:max(strings.LastIndexByte(name, '-'), 0)]
}

func (s *Survey) close() {
	s.waits.Store("")
	for _, c := range s.containers {
		for _, client := range c.clients {
			client.Close()
		}
	}
}

// look reads the state and the ports of each container.
func (s *Survey) look(ctx context.Context, p Project) error {
	ports, unread := p.Listening(ctx)
	changed := false
	for _, c := range s.containers {
		probe, err := p.Probe(ctx, c.name)
		if err != nil {
			return err
		}
		health, err := p.Health(ctx, c.name)
		if err != nil {
			return err
		}

		ended := probe.State == harness.Exited
		changed = changed || ended && !c.ended
		c.ended = ended
		c.exit = probe.Exit
		c.listens = ports[c.name]
		c.starting = health.Why
		if !c.node && health.Unhealthy { // as in a run, only the first verdict counts
			c.starting = ""
		}
	}

	if changed { // an agent cannot join a container that ends at this moment
		return nil
	}
	return unread
}

// stopped returns an error if a node has ended, unless it is a job that has done its work.
func (s *Survey) stopped(copied bool) error {
	for _, c := range s.containers {
		finishedJob := c.exit == 0 && copied
		if c.node && c.ended && !finishedJob {
			return fmt.Errorf("%s exited with code %d", c.name, c.exit)
		}
	}
	if !slices.ContainsFunc(s.containers, func(c *container) bool { return c.node && !c.ended }) {
		return errors.New("no node is running")
	}
	return nil
}

// starts reports whether the container is still starting: its health check hasn't passed, or it's a node that listens on no port yet.
func (c *container) starts() bool {
	lacksPort := c.node && !c.ended && len(c.listens) == 0
	return c.starting != "" || lacksPort
}

// open reports whether waiting longer could reveal more about the container's role. One that the client doesn't query may be a Redis
// Sentinel that hasn't connected yet.
func (c *container) open() bool { return !c.ended && c.role != replica && !c.shares }

// missing names what the nodes lack for a run. It is empty if each has a port, and a container takes writes.
func (s *Survey) missing() string {
	var lines []string
	for _, c := range s.containers {
		unanswered := c.node && !c.ended && c.role == unknown
		switch {
		case c.starting != "":
			lines = append(lines, c.name+": "+c.starting)
		case unanswered && (!c.hasPort() || s.origin() == nil):
			lines = append(lines, c.name+" "+c.describe())
		case c.node && c.role == replica && s.origin() == nil:
			lines = append(lines, c.name+" is a read-only replica")
		}
	}
	return strings.Join(lines, "; ")
}
