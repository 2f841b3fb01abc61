package virtual

import (
	"context"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/cespare/xxhash/v2"

	"raftlab/harness"
	"raftlab/harness/cluster"
	"raftlab/internal/backend/containers"
	"raftlab/internal/harness/control"
	"raftlab/internal/sleep"
)

var (
	_ containers.Host  = (*programs)(nil)
	_ control.Executor = (*programs)(nil)
	_ control.Stopper  = (*programs)(nil)
)

// Inside implements containers.Host.
func (c *programs) Inside() containers.Containers { return containers.Masked(inside{c}) }

// Endpoint has the IP address if the project has images, as in containers. A client may compare it with what a node says about the leader.
func (c *programs) Endpoint(ctx context.Context, node string) (string, error) {
	k := c.keepers[node]
	if k == nil || !c.options.Lab.HasImages() {
		return c.Cluster.Endpoint(ctx, node)
	}
	return fmt.Sprintf("%s:%d", c.network.Address(node), k.machine.Port), nil
}

// StopRule implements control.Stopper. Only the timeout of its fault limits the end of a Go program.
func (c *programs) StopRule(_ context.Context, node string) (control.StopRule, error) {
	if k := c.keepers[node]; k != nil && k.machine.Container != nil {
		return control.StopRule{Signal: k.machine.Container.StopSignal, Grace: k.machine.Container.StopGrace}, nil
	}
	return control.StopRule{Signal: syscall.SIGTERM, Grace: -1}, nil
}

// Execute implements control.Executor.
func (c *programs) Execute(ctx context.Context, node string, args, env []string) error {
	g, err := c.supervised(node)
	if err != nil {
		return err
	}

	var said containers.Kept
	exit, err := g.run(ctx, args, slices.Sorted(slices.Values(env)), &said, &said)
	text := strings.Join(strings.Fields(cluster.LastLines(said.String())), " ")

	switch {
	case err != nil || exit == 0:
		return err
	case exit == 126 || exit == 127: // of a shell and of the supervisor, for a program that they cannot start
		return fmt.Errorf("%w: exit code %d: %s", harness.ErrUnsupported, exit, text)
	}
	return fmt.Errorf("exit code %d: %s", exit, text)
}

// supervised returns the guest of a machine that can execute further programs.
func (c *programs) supervised(name string) (*guest, error) {
	_, p, err := c.running(name)
	switch {
	case err != nil:
		return nil, err
	case p.guest.machine.Container == nil:
		return nil, fmt.Errorf("%w: %s is a Go program without its image, so no command can run beside it", harness.ErrUnsupported, name)
	case p.guest.isPaused():
		return nil, fmt.Errorf("virtual: %s is paused", name)
	}
	return p.guest, nil
}

// inside shows the machines of a compose project as containers.
type inside struct{ c *programs }

func (in inside) Names() []string { return slices.Sorted(maps.Keys(in.c.keepers)) }

// takeTurn takes some microseconds, which differ for each machine. Otherwise, the goroutines that poll would wake at the same time, and in an
// order that no seed determines. They would also look at a machine in the middle of the turn that has woken them.
func takeTurn(ctx context.Context, name string) {
	sleep.For(ctx, time.Microsecond+time.Duration(xxhash.Sum64String(name)%100_000))
}

func (in inside) State(ctx context.Context, name string) (containers.State, error) {
	takeTurn(ctx, name)

	member, err := in.c.member(name)
	if err != nil {
		return containers.State{}, err
	}

	k := in.c.keepers[name]
	m := k.machine
	s := containers.State{Service: m.Service, Policy: m.Restart.OnFailure, Movable: !m.IP.IsValid(), Ports: m.Published, Exposed: m.Exposed}
	s.Declared = m.Declared
	s.Once = m.Once
	if h := m.Health(); h != nil {
		s.HealthCheck = h.Args
		s.HealthTimeout = h.Timeout
		s.HealthStartPeriod = h.StartPeriod
		s.HealthRetries = h.Retries
	}

	p := member.proc
	if p == nil {
		return s, nil
	}

	ended, exit := p.state()
	s.Running = !ended
	s.Exit = exit
	s.Started = p.started
	s.Restarting = k.restarting(p)
	if s.Running {
		s.Paused = p.guest.isPaused()
		s.Addresses = []netip.Addr{netip.AddrFrom4([4]byte(p.host.IP.To4()))}
		s.Healthy, s.Unhealthy = k.health(p)
		s.HealthEnded = s.Healthy
	}
	return s, nil
}

func (in inside) Endpoint(_ context.Context, name string, port int) (string, error) {
	return fmt.Sprintf("%s:%d", name, port), nil
}

// Dial connects the lab to an Endpoint.
func (in inside) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	return in.c.clients.Dial(ctx, network, address)
}

func (in inside) Run(ctx context.Context, name string, args []string) (containers.Output, error) {
	g, err := in.c.supervised(name)
	if err != nil {
		return containers.Output{}, err
	}
	return shell{g}.Run(ctx, containers.Request{Args: args})
}

func (in inside) Lines(_ context.Context, name string, after time.Time, each func(containers.Line)) error {
	m, err := in.c.member(name)
	if err != nil {
		return err
	}
	for _, line := range m.log.after(after) {
		each(line)
	}
	return nil
}

func (in inside) Connections(ctx context.Context, name string) ([]containers.Connection, error) {
	takeTurn(ctx, name)

	_, p, err := in.c.running(name)
	if err != nil {
		return nil, err
	}
	return p.host.Connections(), nil
}

func (in inside) Listening(ctx context.Context, name string) ([]int, error) {
	takeTurn(ctx, name)

	_, p, err := in.c.running(name)
	if err != nil {
		return nil, err
	}
	return p.host.Listening(), nil
}

// Provide has nothing to do, because a machine has these files as mounts from its start.
func (in inside) Provide(context.Context, string, string, []string) error { return nil }

// Twin returns the same machine for all commands of a service, because its name decides its address and its files.
func (in inside) Twin(_ context.Context, name, _ string, _ []string) (containers.Twin, error) {
	start := in.c.twins[in.c.keepers[name].machine.Service]
	if start == nil {
		return nil, fmt.Errorf("virtual: %s has no machine for a load or an invariant", name)
	}
	return shell{start()}, nil
}

func (in inside) Displace(_ context.Context, name string) error {
	_, err := in.c.idle(name)
	if err == nil {
		in.c.network.Move(name)
	}
	return err
}

// shell executes programs in a guest with a supervisor.
type shell struct{ g *guest }

func (s shell) Open(context.Context) (containers.Shell, error) { return s, nil }

func (s shell) Close() {}

func (s shell) Run(ctx context.Context, r containers.Request) (containers.Output, error) {
	var stdout, stderr containers.Kept
	exit, err := s.g.run(ctx, r.Args, r.Env, &stdout, &stderr)
	return containers.Output{Exit: exit, Stdout: stdout.String(), Stderr: stderr.String()}, err
}
