package virtual

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"raftlab/harness"
	"raftlab/harness/cluster"
	"raftlab/internal/overlay"
)

// dataDir is Node.Data for System.Spec.
const dataDir = "/data"

// startAll starts the nodes. Docker compose starts its services together, so these do not wait for the first.
func (c *programs) startAll(ctx context.Context) error {
	if len(c.options.Lab.Machines) > 0 {
		return cluster.StartAll(ctx, c, c.system, 0)
	}
	return cluster.StartAll(ctx, c, c.system, cluster.Grace)
}

// machine returns what the next process of a node finds.
func (c *programs) machine(node string) overlay.Machine {
	program := c.binary(node)
	for _, m := range c.options.Lab.Machines {
		if m.Name == node {
			m.Program = program
			return m
		}
	}
	all := c.Nodes()
	for i := range all {
		all[i].Listen, all[i].Data = fmt.Sprintf("0.0.0.0:%d", port), dataDir
	}
	i := slices.IndexFunc(all, func(n harness.Node) bool { return n.Name == node })
	self := all[i]
	if len(self.Join) > 0 {
		all = append(slices.Delete(all, i, i+1), self)
	}
	spec := c.system.Spec(self, all)
	return overlay.Machine{Name: node, Program: program, Args: append([]string{filepath.Base(program)}, spec.Args...), Env: spec.Env, Dirs: []string{dataDir}}
}

// hostsFile returns the content of /etc/hosts.
func (k *conductor) hostsFile() string {
	text := "127.0.0.1 localhost\n"
	k.net.mu.Lock()
	defer k.net.mu.Unlock()
	for _, h := range sorted(k.net.hosts) {
		names := []string{h.ip.String(), h.name}
		for _, m := range k.setup.Machines {
			if m.Name == h.name {
				names = append(append(names, m.Hostname), m.Aliases...)
			}
		}
		text += strings.Join(names, " ") + "\n"
	}
	return text
}

func (c *programs) startNode(ctx context.Context, p *process, self *Node) {
	m, lab := c.machine(self.Name), c.options.Lab
	m.Args, m.Env = slices.Concat(m.Args, lab.Args), slices.Concat(lab.Env, m.Env) // Go uses the first of two variables: copyenv in package syscall
	g := c.conductor.newGuest(m, self.Name, p.host, self.Rand)
	log := self.Log.(*output).log
	g.stdout, g.stderr, g.clock, g.disk, g.lag = log, log, self.clock, self.FS.(*mounted), nodeLag
	g.ended = func() bool { ended, _ := p.state(); return ended }
	g.end, g.done, p.guest = p.end, p.done, g
	context.AfterFunc(ctx, c.conductor.wake)
	c.conductor.add(g)
}

// startClient starts a process of the client program. All of them share the machine of the lab's own clients.
func (c *programs) startClient(name string, stderr io.Writer) (stdin io.WriteCloser, stdout io.Reader, kill func() string, err error) {
	k := c.conductor
	g := k.newGuest(c.options.Lab.Client, "client "+name, c.clients, k.randomFor("client "+name))
	out := &pipe{changed: sync.NewCond(&sync.Mutex{})}
	g.machine.Name, g.stdout, g.stderr, g.clock, g.done = harness.ClientSide, out, stderr, &clock{}, make(chan struct{})
	g.ended, g.end = out.closed.Load, out.close
	if !k.add(g) {
		return nil, nil, nil, net.ErrClosed
	}
	return input{g}, out, func() string {
		out.close(killedExit)
		k.wake()
		return fmt.Sprintf("exit status %d", out.exit)
	}, nil
}

// environment returns the variables of a process, with those that Docker adds.
func environment(m overlay.Machine) []string {
	env := slices.Clone(m.Env)
	for _, usual := range []string{"HOSTNAME=" + cmp.Or(m.Hostname, m.Name), "HOME=/root", "PATH=/usr/local/bin:/usr/bin:/bin"} {
		name, _, _ := strings.Cut(usual, "=")
		if !slices.ContainsFunc(env, func(v string) bool { return strings.HasPrefix(v, name+"=") }) {
			env = append(env, usual)
		}
	}
	return env
}

// pipe is the standard output of a client. A write never waits, because the conductor must not.
type pipe struct {
	changed *sync.Cond
	unread  []byte
	closed  atomic.Bool
	exit    int // of the process; does not change after the first close
}

func (p *pipe) Write(b []byte) (int, error) {
	p.changed.L.Lock()
	defer p.changed.L.Unlock()
	p.unread = append(p.unread, b...)
	p.changed.Broadcast()
	return len(b), nil
}

func (p *pipe) Read(b []byte) (int, error) {
	p.changed.L.Lock()
	defer p.changed.L.Unlock()
	for len(p.unread) == 0 {
		if p.closed.Load() {
			return 0, io.EOF
		}
		p.changed.Wait()
	}
	n := copy(b, p.unread)
	p.unread = p.unread[n:]
	return n, nil
}

func (p *pipe) close(exit int) {
	p.changed.L.Lock()
	defer p.changed.L.Unlock()
	if !p.closed.Load() {
		p.exit = exit
		p.closed.Store(true)
		p.changed.Broadcast()
	}
}
