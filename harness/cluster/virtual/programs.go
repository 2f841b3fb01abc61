package virtual

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"syscall"

	"raftlab/harness"
	"raftlab/internal/backend/containers"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/runbook"
	"raftlab/internal/virtual/machine"
	"raftlab/internal/virtual/overlay"
)

// Programs runs an unmodified Go program in virtual time, each node as a process with the command line of System.Spec:
//
//	binary := filepath.Join(t.TempDir(), "mydb")
//	if err := virtual.Build(t.Context(), binary, "./cmd/mydb"); err != nil {
//		t.Fatal(err)
//	}
//	chaostest.Virtual(t, chaos.Test{System: system, Backend: virtual.Programs{Binary: binary}})
//
// The network and the disks are those of Backend. harness/docs/guides/virtual-time.md says what a program sees. Programs needs Linux on amd64.
type Programs struct {
	Binary    string // from Build
	OldBinary string // optional, from Build: the nodes start with it, and the fault upgrade replaces it
	// Seed determines all random numbers and the order of goroutines. Package chaostest sets it to the seed of the schedule.
	Seed uint64
	// Lab is for the commands of raftlab. Leave it nil.
	Lab *machine.Setup
}

// Build compiles a main package for Programs, and writes it to the file `to`. The flags are those of go build. The first build compiles the
// standard library again, which takes minutes. The program refuses to start without the lab.
func Build(ctx context.Context, to, pkg string, flags ...string) error {
	return overlay.Build(ctx, overlay.Program{Package: pkg, Flags: flags}, to)
}

// WithSeed returns the Backend with another seed.
func (b Programs) WithSeed(seed uint64) harness.Backend {
	b.Seed = seed
	return b
}

// Explain returns nil, because a program needs no code for the lab in which it could make a mistake. Package chaostest calls it.
func (b Programs) Explain() error { return nil }

// Can implements control.Able.
func (b Programs) Can(ctx context.Context, a control.Ability) error { return b.Abilities().Can(ctx, a) }

// Abilities contains those of a Backend with slow disks, and those that need a process.
func (b Programs) Abilities() control.Abilities {
	table := b.functions().Abilities()
	more := []control.Ability{control.KillInSnapshot, control.StopAtCalls, control.DamageFiles, control.BreakLinks, control.ChangeBuild}
	for _, a := range more {
		table.Offers[a] = control.Offer{}
	}
	table.Offers[control.SelectPorts] = control.Offer{
		Never: fmt.Errorf("in virtual time, faults cannot select a port; use containers: %w", harness.ErrUnsupported),
	}
	table.Offers[control.MixPackets] = control.Offer{
		Never: fmt.Errorf("in virtual time, faults cannot reorder or duplicate packets; use containers: %w", harness.ErrUnsupported),
	}

	if b.OldBinary == "" {
		table.Offers[control.ChangeBuild] = control.Offer{Unset: fmt.Errorf("the cluster has no old build: %w", harness.ErrUnsupported)}
	}
	if b.Lab != nil && len(b.Lab.Machines) > 0 && !slices.ContainsFunc(b.Lab.Machines, isSpare) {
		table.Offers[control.Resize] = control.Offer{Unset: fmt.Errorf("%w: %w", containers.ErrNoSpares, harness.ErrUnsupported)}
	}
	if b.Lab == nil || len(b.Lab.Machines) == 0 {
		table.Offers[runbook.Operate] = control.Offer{}
	}
	if b.Lab != nil && b.Lab.Application {
		table.Offers[control.ChangeAddresses] = control.Offer{}
	}
	if b.Lab != nil && b.Lab.NoDisks != nil {
		disks := []control.Ability{control.BreakDisks, control.SimulateDisks, control.DelaySyncs, control.StopAtCalls, control.DamageFiles}
		for _, a := range disks {
			table.Offers[a] = control.Offer{Never: fmt.Errorf("%w: %w", b.Lab.NoDisks, harness.ErrUnsupported)}
		}
	}
	return table
}

func (b Programs) functions() Backend { return Backend{Disks: true, SlowDisks: true, Seed: b.Seed} }

// programs is a Cluster whose nodes are processes.
type programs struct {
	*Cluster
	options   Programs
	system    harness.System
	conductor *conductor
	builds    map[string]control.Build // guarded by Cluster.mu; a node without an entry runs the first build

	// Only for a compose project.
	keepers       map[string]*keeper
	services      []string
	bystanders    map[string]control.Bystander
	clientMachine func() *guest            // starts the supervisor of the clients at its first call
	twins         map[string]func() *guest // the same for the twin of each service
	open          context.Context          // ends with Close
	shut          context.CancelFunc
}

var (
	_ control.Upgrader    = (*programs)(nil)
	_ control.CallStopper = (*programs)(nil)
	_ control.FileDamager = (*programs)(nil)
	_ control.Asserter    = (*programs)(nil)
	_ control.Timed       = (*programs)(nil)
	_ control.Exact       = (*programs)(nil)
)

// Start starts the nodes. The system must be a harness.Connectable.
func (b Programs) Start(ctx context.Context, system harness.System, nodes int, run *harness.RunDir) (harness.Cluster, error) {
	if err := b.check(); err != nil {
		return nil, err
	}

	b.Lab = cmp.Or(b.Lab, &machine.Setup{})
	functions := b.functions()
	functions.Latency = b.Lab.Hardware.Latency
	c := &programs{Cluster: functions.cluster(), options: b, system: system, builds: map[string]control.Build{}}
	c.network.LimitBandwidth(b.Lab.Hardware.Bandwidth, b.Lab.Hardware.ClientBandwidth)
	c.planAddresses()
	if err := c.connect(system, run); err != nil {
		return nil, err
	}

	var err error
	if c.conductor, err = newConductor(c.network, c.limits, c.options.Lab); err != nil {
		return nil, err
	}
	c.conductor.clients = c.clients.IP
	c.launch = c.startNode
	c.options.Lab.Spawn = c.startClient
	if listener, ok := harness.Capability[containers.Listener](system); ok { // only an application has one
		c.network.EndHostsAsContainers()
		c.Listen(listener)
	}

	if c.addMachines() {
		nodes = 0
	}
	for _, text := range c.options.Lab.Limits {
		c.limits.Add(text)
	}
	for range nodes {
		c.add()
	}

	if err := c.startAll(ctx); err != nil {
		c.sortServices()             // for their logs
		blocked, _ := c.Blocked(ctx) // cannot fail
		err = cmp.Or(c.Broken(), control.WithBlocked(err, blocked))
		return nil, errors.Join(err, control.CollectLogs(context.WithoutCancel(ctx), run, c), c.Close(ctx))
	}
	c.conductor.isUp.Store(!c.options.Lab.Application)
	return c, nil
}

func (c *programs) planAddresses() {
	fixed := map[string]netip.Addr{}
	for _, m := range c.options.Lab.Machines {
		if m.IP.IsValid() {
			fixed[m.Name] = m.IP
		}
	}
	c.network.Plan(c.options.Lab.Subnet, fixed)
}

// addMachines reports whether the cluster is a compose project.
func (c *programs) addMachines() bool {
	lab := c.options.Lab
	c.keepers = map[string]*keeper{}
	c.bystanders = map[string]control.Bystander{}
	c.open, c.shut = context.WithCancel(context.Background())

	c.clientMachine = sync.OnceValue(func() *guest {
		m := lab.Client
		m.Name = control.ClientSide
		return c.startIdle(m, &lines{})
	})
	c.twins = map[string]func() *guest{}
	for service, m := range lab.Twins {
		c.twins[service] = sync.OnceValue(func() *guest { return c.startIdle(m, &lines{}) })
	}

	for _, m := range lab.Machines {
		c.addAt(m.Name, m.Port, m.Beside || m.Spare)
		c.keepers[m.Name] = newKeeper(m)
	}
	return len(lab.Machines) > 0
}

func (b Programs) check() error {
	if err := overlay.Supported(); err != nil {
		return fmt.Errorf("%w: %w", harness.ErrUnsupported, err)
	}
	if b.Binary == "" && (b.Lab == nil || len(b.Lab.Machines) == 0) {
		return fmt.Errorf("%w: virtual.Programs.Binary is missing: set it to a binary from virtual.Build", control.ErrOption)
	}

	for _, binary := range []string{b.Binary, b.OldBinary} {
		if binary == "" {
			continue
		}
		if err := overlay.Check(binary); err != nil {
			return fmt.Errorf("%w: %w; use virtual.Build", control.ErrOption, err)
		}
	}
	return nil
}

// Abilities is the table of the backend.
func (c *programs) Abilities() control.Abilities {
	return c.options.Abilities()
}

// FromCompose reports whether the nodes are the services of a compose file. Faults then have the same defaults as in containers.
func (c *programs) FromCompose() bool { return len(c.options.Lab.Machines) > 0 }

// Fingerprint implements control.Exact.
func (c *programs) Fingerprint() string { return c.options.Lab.Trace.Fingerprint() }

// Broken implements control.Exact.
func (c *programs) Broken() error { return c.conductor.failure() }

// Assertions implements control.Asserter.
func (c *programs) Assertions(_ context.Context, node string) ([]byte, error) {
	m, err := c.member(node)
	if err != nil {
		return nil, err
	}
	m.log.assertions.mu.Lock()
	defer m.log.assertions.mu.Unlock()
	return slices.Clone(m.log.assertions.text.Bytes()), nil
}

// Kill ends the process with SIGKILL, before, in or after one of its next calls that change a file. Other signals reach its handlers.
func (c *programs) Kill(ctx context.Context, node string, signal syscall.Signal) error {
	m, p, err := c.running(node)
	restarting := c.keepers[node].restarting(m.proc)
	c.keepers[node].stop(m.proc)

	switch {
	case restarting:
	case err != nil:
		return err
	case signal != syscall.SIGKILL:
		p.guest.signal(signal)
	case p.guest.isPaused() || !p.disk.KillInCall(ctx):
		p.end(killedExit)
	}
	return nil
}

// Drop kills the process and removes the node from the list.
func (c *programs) Drop(ctx context.Context, node string) error {
	m, p, err := c.running(node)
	c.keepers[node].stop(m.proc)
	if err == nil {
		p.end(killedExit)
	}
	return c.Cluster.Drop(ctx, node)
}

// Pause gives the process no more turns. Its machine still accepts connections and data.
func (c *programs) Pause(_ context.Context, node string) error {
	_, p, err := c.running(node)
	if err == nil {
		p.guest.pause(true)
	}
	return err
}

func (c *programs) Resume(_ context.Context, node string) error {
	m, err := c.member(node)
	if err == nil && m.proc != nil {
		m.proc.guest.pause(false)
	}
	return err
}

func (c *programs) PausesOnlyNetwork() bool { return false }

// Probe counts the turns of the process in Ran.
func (c *programs) Probe(ctx context.Context, node string) (harness.Probe, error) {
	probe, err := c.Cluster.Probe(ctx, node)
	m, p, _ := c.running(node)
	if c.keepers[node].restarting(m.proc) {
		probe = harness.Probe{State: harness.Running, Started: m.proc.started} // as in Docker
	} else if p != nil {
		probe.Ran = p.guest.turns.Load()
		if p.guest.isPaused() {
			probe.State = harness.Paused
		}
	}
	return probe, err
}

func (c *programs) SetBuild(_ context.Context, node string, b control.Build) error {
	if _, err := c.idle(node); err != nil {
		return err
	}
	c.Cluster.mu.Lock()
	defer c.Cluster.mu.Unlock()
	c.builds[node] = b
	return nil
}

// binary returns the program for the next start of a node.
func (c *programs) binary(node string) string {
	c.Cluster.mu.Lock()
	defer c.Cluster.mu.Unlock()
	path := c.options.Binary
	if c.builds[node] != control.NewBuild {
		path = cmp.Or(c.options.OldBinary, path)
	}
	whole, _ := filepath.Abs(path) // Start has read the file, so the working directory exists
	return whole
}

// RunningBuild asks the kernel which program the process runs.
func (c *programs) RunningBuild(ctx context.Context, node string) (control.Build, string, error) {
	_, p, err := c.running(node)
	if err != nil {
		return "", "", err
	}
	path, err := p.guest.executable(ctx)
	if err != nil {
		return "", "", err
	}

	program, err := os.ReadFile(path)
	build := control.Build("")
	switch {
	case sameFile(path, c.options.Binary):
		build = control.NewBuild
	case sameFile(path, c.options.OldBinary):
		build = control.OldBuild
	}
	return build, fmt.Sprintf("%x", sha256.Sum256(program)), err
}

func sameFile(a, b string) bool {
	first, errA := os.Stat(a)
	second, errB := os.Stat(b)
	return errA == nil && errB == nil && os.SameFile(first, second)
}

// Close kills all processes.
func (c *programs) Close(context.Context) error {
	c.shut()
	for _, p := range c.processes() {
		p.last.Store(true)
		p.end(killedExit)
	}

	err := c.conductor.close()
	c.clients.Kill()
	return errors.Join(err, c.writeCoverage())
}

// writeCoverage writes which blocks of code the nodes have reached, if the program counts them.
func (c *programs) writeCoverage() error {
	profile := c.conductor.covered.Profile()
	if profile == nil || c.conductor.unread != nil {
		return c.conductor.unread
	}
	return os.WriteFile(c.run.Path("coverage.txt"), profile, 0o644)
}

// Listen implements containers.Tappable.
func (c *programs) Listen(listener containers.Listener) (stop func()) {
	tap := c.network.Tap(listener)
	listener.Tapped(tap, nil)
	return func() { tap.Remove(listener) }
}
