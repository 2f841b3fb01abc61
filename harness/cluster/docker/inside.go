package docker

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/client"

	"raftlab/internal/backend/containers"
)

// Inside is for the lab's own tests of applications.
func (c *Containers) Inside() containers.Containers {
	return containers.Masked(&inside{c: c, doubles: map[string]containers.Double{}})
}

type inside struct {
	c *Containers

	twins   atomic.Int32                 // numbers their names; a job can lend its image to several commands
	doubles map[string]containers.Double // by the first container; engine.moving guards it

	looks sync.Map // the latest look of each container, by its name

	measure sync.Once
	ahead   time.Duration // of the clock of the engine
}

func (in *inside) Names() []string {
	in.c.mu.RLock()
	defer in.c.mu.RUnlock()
	return slices.Sorted(maps.Keys(in.c.known))
}

// clockAhead returns how far the clock of the engine is ahead of ours. It is zero if the time of the request can explain the difference.
func (in *inside) clockAhead(ctx context.Context) time.Duration {
	in.measure.Do(func() {
		asked := time.Now()
		machine, _ := in.c.engine.api.Info(ctx, client.InfoOptions{})
		now, err := time.Parse(time.RFC3339Nano, machine.Info.SystemTime)
		if err == nil && (now.Before(asked) || now.After(time.Now())) {
			in.ahead = now.Sub(asked) - time.Since(asked)/2
		}
	})
	return in.ahead
}

func (in *inside) inspect(ctx context.Context, name string) (container.InspectResponse, error) {
	n, err := in.c.node(name)
	if err != nil {
		return container.InspectResponse{}, err
	}
	inspected, err := in.c.engine.inspect(ctx, n.id())
	if err != nil {
		return container.InspectResponse{}, fmt.Errorf("docker: inspect %s: %w", name, late(err))
	}
	return inspected, nil
}

// look is what State has found.
type look struct {
	container.InspectResponse
	at time.Time
}

// lookLasts is the time in which the log and the sockets of a container are read after its state.
const lookLasts = 300 * time.Millisecond

// inspected is inspect, unless State has just called that. A hunt looks at dozens of containers in each second.
func (in *inside) inspected(ctx context.Context, name string) (container.InspectResponse, error) {
	stored, _ := in.looks.Load(name)
	if latest, has := stored.(look); has && latest.State.Running && time.Since(latest.at) < lookLasts {
		return latest.InspectResponse, nil
	}
	return in.inspect(ctx, name)
}

// The defaults of HEALTHCHECK in the reference of Dockerfiles.
const (
	healthTimeout = 30 * time.Second
	healthRetries = 3
)

// State also tells the network if the engine has restarted the container with other addresses, because the rules of faults contain them.
func (in *inside) State(ctx context.Context, name string) (containers.State, error) {
	found, err := in.inspect(ctx, name)
	if err != nil {
		return containers.State{}, err
	}
	before, _ := in.looks.Swap(name, look{found, time.Now()})
	if earlier, has := before.(look); !has || earlier.State.StartedAt != found.State.StartedAt {
		if _, err := in.c.Probe(ctx, name); err != nil { // it forgets the published ports of the last process
			return containers.State{}, err
		}
	}

	now := found.State
	started, _ := time.Parse(time.RFC3339Nano, now.StartedAt) // zero if it has never run
	s := containers.State{
		Service:    found.Config.Labels[composeService],
		Running:    now.Running && !now.Restarting,
		Paused:     now.Paused,
		Restarting: now.Restarting,
		Policy:     !found.HostConfig.RestartPolicy.IsNone(),
		Exit:       now.ExitCode,
		Started:    started.Add(-in.clockAhead(ctx)),
		Addresses:  addressesOf(found),
		Movable:    movable(found),
		Healthy:    now.Health != nil && now.Health.Status == container.Healthy,
		Unhealthy:  now.Health != nil && now.Health.Status == container.Unhealthy,
		Once:       found.Config.Labels[containers.OnceLabel] != "",
		Declared:   containers.TCPPorts(strings.Fields(found.Config.Labels[containers.DeclaredLabel])),
	}

	for port, bindings := range found.HostConfig.PortBindings {
		if port.Proto() == "tcp" && len(bindings) > 0 {
			s.Ports = append(s.Ports, int(port.Num()))
		}
	}
	slices.Sort(s.Ports)
	for port := range found.Config.ExposedPorts {
		if port.Proto() == "tcp" {
			s.Exposed = append(s.Exposed, int(port.Num()))
		}
	}
	slices.Sort(s.Exposed)

	if hasHealthCheck(found) {
		check := found.Config.Healthcheck
		s.HealthCheck = check.Test[1:]
		s.HealthTimeout = cmp.Or(check.Timeout, healthTimeout)
		s.HealthStartPeriod = check.StartPeriod
		s.HealthRetries = cmp.Or(check.Retries, healthRetries)
		if check.Test[0] == "CMD-SHELL" {
			s.HealthCheck = slices.Concat(shellOf(found), s.HealthCheck)
		}
	}

	if s.Running && found.RestartCount > 0 && len(s.Addresses) > 0 && !slices.Equal(s.Addresses, in.c.Addresses(name)) {
		err = in.c.Return(ctx, name, s.Addresses)
	}
	return s, err
}

func hasHealthCheck(found container.InspectResponse) bool {
	check := found.Config.Healthcheck
	return check != nil && len(check.Test) > 1
}

func shellOf(found container.InspectResponse) []string {
	if len(found.Config.Shell) > 0 {
		return found.Config.Shell
	}
	return []string{"/bin/sh", "-c"}
}

func movable(found container.InspectResponse) bool {
	return found.Config.Labels[containers.MovableLabel] != ""
}

// Endpoint prefers the address of the container, because the proxy of the engine accepts a connection even if the container does not.
func (in *inside) Endpoint(ctx context.Context, name string, port int) (string, error) {
	if addresses := in.c.Addresses(name); in.c.addressable && len(addresses) > 0 {
		return netip.AddrPortFrom(addresses[0], uint16(port)).String(), nil
	}
	return in.c.EndpointOf(ctx, name, port)
}

// Run starts the program a second time if a resident has no result for it. That does no harm to a check.
func (in *inside) Run(ctx context.Context, name string, args []string) (containers.Output, error) {
	n, err := in.c.node(name)
	if err != nil {
		return containers.Output{}, err
	}

	args = in.c.engine.withSpared(n.id(), args)
	session, started := in.takeResident(ctx, n)
	if session != nil {
		if out, ok := n.residents.run(ctx, session, started, args); ok {
			return out, nil
		}
	}

	var stdout, stderr containers.Kept
	exit, err := in.c.engine.execute(ctx, n.id(), args, nil, &stdout, &stderr)
	if err == nil && exit == 0 {
		n.residents.notePass(started)
	}
	return containers.Output{Exit: exit, Stdout: stdout.String(), Stderr: stderr.String()}, err
}
