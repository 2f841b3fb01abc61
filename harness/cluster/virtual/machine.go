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

	"raftlab/harness"
	"raftlab/internal/harness/control"
	"raftlab/internal/virtual/machine"
)

// dataDir is Node.Data for System.Spec.
const dataDir = "/data"

// assertionsFile is the default of control.AssertionsVariable.
const assertionsFile = "/raftlab-assertions.jsonl"

// machine returns what the next process of a node finds.
func (c *programs) machine(node string) machine.Machine {
	program := c.binary(node)
	for _, m := range c.conductor.machines() {
		if m.Name == node {
			m.Program = cmp.Or(m.Program, program)
			return m
		}
	}

	all := c.Nodes()
	for i := range all {
		all[i].Listen = fmt.Sprintf("0.0.0.0:%d", port)
		all[i].Data = dataDir
	}
	i := slices.IndexFunc(all, func(n harness.Node) bool { return n.Name == node })
	self := all[i]
	if len(self.Join) > 0 {
		all = append(slices.Delete(all, i, i+1), self)
	}

	spec := c.system.Spec(self, all)
	args := append([]string{filepath.Base(program)}, spec.Args...)
	m := machine.Machine{Name: node, Program: program, Args: args, Env: spec.Env, Dirs: []string{dataDir}}
	if provider, ok := harness.Capability[control.FileProvider](c.system); ok {
		m.Files = provider.Files(node)
	}
	return m
}

func (c *programs) startNode(ctx context.Context, p *process, self *Node) {
	m := c.machine(self.Name)
	lab := c.options.Lab
	if !m.Beside {
		m.Args = slices.Concat(m.Args, lab.Args)
		m.Env = slices.Concat(lab.Env, m.Env) // see overlay.Variable
	}
	if m.Container == nil {
		m.Env = slices.Concat(m.Env, []string{control.AssertionsVariable + "=" + assertionsFile})
	}

	g := c.conductor.newGuest(m, self.Name, p.host, self.Rand)
	log := self.Log.(*output).log
	g.stdout = log
	g.stderr = log
	g.assertions = &log.assertions
	g.log = &log.lines
	g.clock = self.clock
	g.disk = p.disk
	g.lag = nodeLag

	g.ended = func() bool {
		ended, _ := p.state()
		return ended
	}
	g.end = p.end
	g.done = p.done
	p.guest = g

	context.AfterFunc(ctx, c.conductor.wake)
	if !c.conductor.add(g) {
		close(p.done)
	} else if k := c.keepers[m.Name]; k != nil {
		go c.keep(ctx, k, p)
	}
}

// startClient starts a process of the client program. All of them share the machine of the lab's own clients.
func (c *programs) startClient(name string, stderr io.Writer) (stdin io.WriteCloser, stdout io.Reader, kill func() string, err error) {
	k := c.conductor
	out := &pipe{changed: sync.NewCond(&sync.Mutex{})}
	if c.options.Lab.Client.Container != nil {
		return c.startClientJob(name, out, stderr)
	}

	g := k.newGuest(c.options.Lab.Client, "client "+name, c.clients, k.randomFor("client "+name))
	g.machine.Name = control.ClientSide
	g.stdout = out
	g.stderr = stderr
	g.clock = &clock{}
	g.done = make(chan struct{})
	g.ended = out.closed.Load
	g.end = out.close

	if !k.add(g) {
		return nil, nil, nil, net.ErrClosed
	}
	return input{g: g, ended: g.ended}, out, func() string {
		out.close(killedExit)
		k.wake()
		return fmt.Sprintf("exit status %d", out.exit)
	}, nil
}

// startClientJob starts a client program in any language. All its processes have one supervisor.
func (c *programs) startClientJob(name string, out *pipe, stderr io.Writer) (io.WriteCloser, io.Reader, func() string, error) {
	g := c.clientMachine()
	j := &job{stdout: out, stderr: stderr, end: out.close}
	command := g.command(c.options.Lab.Client.Args, nil)
	command.Stdin = true

	if !g.begin(name, command, j) {
		return nil, nil, nil, net.ErrClosed
	}
	return input{g, j.number, out.closed.Load}, out, func() string {
		if !out.closed.Load() {
			out.close(killedExit)
			g.killJob(j)
		}
		return fmt.Sprintf("exit status %d", out.exit)
	}, nil
}

// environment returns the variables of a process, with those that Docker adds.
func environment(m machine.Machine) []string {
	env := slices.Clone(m.Env)
	for _, usual := range []string{"HOSTNAME=" + cmp.Or(m.Hostname, m.Name), "HOME=/root", "PATH=/usr/local/bin:/usr/bin:/bin"} {
		name, _, _ := strings.Cut(usual, "=")
		if !slices.ContainsFunc(env, func(v string) bool { return strings.HasPrefix(v, name+"=") }) {
			env = append(env, usual)
		}
	}
	return env
}
