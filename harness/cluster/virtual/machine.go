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
	"raftlab/internal/virtual/machine"
)

// dataDir is Node.Data for System.Spec.
const dataDir = "/data"

// assertionsFile is the default of harness.AssertionsVariable.
const assertionsFile = "/raftlab-assertions.jsonl"

// machine returns what the next process of a node finds.
func (c *programs) machine(node string) machine.Machine {
	program := c.binary(node)
	for _, m := range c.options.Lab.Machines {
		if m.Name == node {
			m.Program = cmp.Or(m.Program, program)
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
	return machine.Machine{Name: node, Program: program, Args: append([]string{filepath.Base(program)}, spec.Args...), Env: spec.Env, Dirs: []string{dataDir}}
}

func (c *programs) startNode(ctx context.Context, p *process, self *Node) {
	m, lab := c.machine(self.Name), c.options.Lab
	if !m.Beside {
		m.Args, m.Env = slices.Concat(m.Args, lab.Args), slices.Concat(lab.Env, m.Env) // see overlay.Variable
	}
	if m.Container == nil {
		m.Env = slices.Concat(m.Env, []string{harness.AssertionsVariable + "=" + assertionsFile})
	}
	g := c.conductor.newGuest(m, self.Name, p.host, self.Rand)
	log := self.Log.(*output).log
	g.stdout, g.stderr, g.clock, g.disk, g.lag = log, log, self.clock, p.disk, nodeLag
	g.assertions, g.logEnd = &log.assertions, log.end
	g.ended = func() bool { ended, _ := p.state(); return ended }
	g.end, g.done, p.guest = p.end, p.done, g
	context.AfterFunc(ctx, c.conductor.wake)
	if !c.conductor.add(g) {
		close(p.done)
	} else if k := c.keepers[m.Name]; k != nil {
		go c.keep(ctx, k, p)
	}
}

// startClient starts a process of the client program. All of them share the machine of the lab's own clients.
func (c *programs) startClient(name string, stderr io.Writer) (stdin io.WriteCloser, stdout io.Reader, kill func() string, err error) {
	k, out := c.conductor, &pipe{changed: sync.NewCond(&sync.Mutex{})}
	if c.options.Lab.Client.Container != nil {
		return c.startClientJob(name, out, stderr)
	}
	g := k.newGuest(c.options.Lab.Client, "client "+name, c.clients, k.randomFor("client "+name))
	g.machine.Name, g.stdout, g.stderr, g.clock, g.done = harness.ClientSide, out, stderr, &clock{}, make(chan struct{})
	g.ended, g.end = out.closed.Load, out.close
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
	j, command := &job{stdout: out, stderr: stderr, end: out.close}, g.command(c.options.Lab.Client.Args, nil)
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
