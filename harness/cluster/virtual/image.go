package virtual

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"raftlab/harness/cluster/virtual/internal/disk"
	"raftlab/harness/cluster/virtual/internal/supervisor"
	"raftlab/harness/cluster/virtual/internal/supervisor/protocol"
	"raftlab/internal/harness/control"
	"raftlab/internal/virtual/machine"
	"raftlab/internal/virtual/overlay"
	"raftlab/internal/virtual/wire"
)

// This file starts a guest whose machine has a Container. Its process is a supervisor, which runs the programs of the image.

func init() { machine.CheckSupervisor = supervisor.Check }

// uptime is what the monotonic clock shows at the start of a run.
const uptime = 1000 * time.Second

// startImage fills the root directory with what only this process has, and starts the supervisor.
func (g *guest) startImage(prepare func(*wire.Page)) (*overlay.Process, error) {
	m := g.machine
	c := m.Container
	spec := protocol.Spec{
		Image: c.Root, Hostname: cmp.Or(m.Hostname, m.Name), Main: g.command(m.Args, nil), Assertions: g.assertionsFile(),
		Began: g.k.realBegin, Boot: g.k.began.Add(-uptime).UnixNano(), Init: c.Init,
	}

	if g.getsOneProcessor() {
		spec.Main.Env = append(spec.Main.Env, "GOMAXPROCS=1")
	}

	err := os.Mkdir(g.root, 0o700)
	if c.Root != "/" {
		spec.Layer = g.k.storage.path("layer", m.Name)
		err = errors.Join(err, os.MkdirAll(spec.Layer, 0o755))
	}
	if err != nil {
		return nil, err
	}

	if spec.Mounts, err = g.mounts(); err != nil {
		return nil, err
	}
	return supervisor.Start(spec, prepare)
}

// getsOneProcessor reports whether a node that is written in Go should run its goroutines on one thread. Only one thread runs at a time
// anyway, and each wake of a second one costs several stops. One start in four keeps its threads, whose goroutines interleave more.
func (g *guest) getsOneProcessor() bool {
	isNode := g.disk != nil && !g.machine.Beside && !g.k.setup.Application
	hasOwn := overlay.Variable(g.machine.Env, "GOMAXPROCS") != ""
	return isNode && !hasOwn && g.k.randomFor(g.name+" processors").IntN(4) > 0
}

// checkSupervisor ends the run if a supervisor is gone, although neither its service nor the lab has ended it.
func (g *guest) checkSupervisor() {
	if g.machine.Container != nil && !g.exited && !g.ended() && !g.k.closing() {
		g.giveUp(errors.New("its supervisor " + protocol.KilledOutside))
	}
}

// command returns a program as the user of the machine starts it. The variables in `env` replace those of the machine.
func (g *guest) command(args, env []string) protocol.Command {
	m := g.machine
	c := m.Container
	m.Env = slices.Concat(env, m.Env, []string{"PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"}) // that of Docker
	command := protocol.Command{Args: args, Dir: m.WorkDir, UID: c.UID, GID: c.GID, Groups: c.Groups}

	seen := map[string]bool{}
	for _, variable := range environment(m) {
		name, _, _ := strings.Cut(variable, "=")
		if !seen[name] {
			seen[name] = true
			command.Env = append(command.Env, variable)
		}
	}
	return command
}

// mounts returns the mounts of the machine, with their real sources.
func (g *guest) mounts() (all []protocol.Mount, err error) {
	var recorded []disk.Seed
	for i, m := range g.withNames(g.machine.Container.Mounts) {
		mount := protocol.Mount{Source: m.Source, Target: m.Target, ReadOnly: m.ReadOnly}
		own := filepath.Join(g.root, fmt.Sprint(i))

		switch {
		case m.Kind == machine.Text:
			mount.Source = own
			err = errors.Join(os.WriteFile(own, m.Content, 0o600), os.Chmod(own, m.Mode|0o400), os.Chtimes(own, firstDay, firstDay))
		case m.Kind == machine.Provided:
			mount.Source = own
			err = provide(own, m.Source)
		case g.k.setup.OnDisk(m) && g.disk != nil:
			mount.Source = filepath.Join(g.root, "disk", m.Target)
			mount.Recorded = true
			recorded = append(recorded, disk.Seed{Dir: m.Target, From: m.Source, Without: m.Without})
		case g.k.setup.OnDisk(m): // only the owner of a simulated disk sees it
			g.k.limits.Add("the load did not see the volume at " + m.Target + ", which was on a simulated disk")
			mount.Source = ""
		case m.Kind == machine.Volume:
			mount.Source, err = g.k.storage.volume(m.Name, g.k.machines())
			mount.Own = g.k.setup.Owner(m) == g.name
		}
		if err != nil {
			return nil, fmt.Errorf("mount %s: %w", m.Target, err)
		}
		all = append(all, mount)
	}

	if len(recorded) > 0 {
		g.files, err = g.disk.Volumes(filepath.Join(g.root, "disk"), recorded, g.fail)
	}
	return all, err
}

// firstDay is the time of the files that the lab writes for a machine.
var firstDay = time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)

// withNames adds the files with which a machine finds the others, unless the project mounts its own.
func (g *guest) withNames(mounts []machine.Mount) []machine.Mount {
	files := [][2]string{
		{"/etc/hosts", g.hostsFile()}, {"/etc/hostname", cmp.Or(g.machine.Hostname, g.machine.Name) + "\n"},
		{"/etc/resolv.conf", string(usualFiles["/etc/resolv.conf"])},
	}
	own := g.machine.Container.Root == "/"
	if own { // the user's machine may ask a daemon
		files = append(files, [2]string{"/etc/nsswitch.conf", string(usualFiles["/etc/nsswitch.conf"])})
	}

	for _, f := range files {
		target := f[0]
		var missing error
		if own {
			target, missing = filepath.EvalSymlinks(target)
		}
		if missing == nil && !slices.ContainsFunc(mounts, func(m machine.Mount) bool { return m.Target == target }) {
			mounts = append(slices.Clip(mounts), machine.Mount{Target: target, Kind: machine.Text, Content: []byte(f[1]), Mode: 0o644})
		}
	}
	return mounts
}

// startIdle starts a machine that is no member of the cluster, and that executes only jobs.
func (c *programs) startIdle(m machine.Machine, log *lines) *guest {
	k := c.conductor
	host := c.clients
	if m.Name != control.ClientSide {
		host = c.network.Start(m.Name)
	}

	m.Args = nil
	g := k.newGuest(m, m.Name, host, k.randomFor(m.Name))
	g.stdout = log
	g.stderr = log
	g.clock = &clock{}
	g.done = make(chan struct{})
	g.ended = func() bool { return false }
	g.end = func(int) {
		if !k.closing() {
			g.fail(fmt.Errorf("its supervisor exited: %s", log.end()))
		}
	}

	if !k.add(g) {
		close(g.done)
	}
	return g
}
