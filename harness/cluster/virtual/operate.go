package virtual

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"maps"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"raftlab/harness/cluster/virtual/internal/disk"
	"raftlab/internal/harness/runbook"
	"raftlab/internal/virtual/wire"
)

// This file lets the lab work on the machines of the nodes, as their operator does.

var _ runbook.Machines = (*programs)(nil)

// bootstrap is the staggered first start. Its kills precede the record of faults, so they are left out of the exits.
func (c *programs) bootstrap(ctx context.Context) error {
	randomOf := func(node string) *rand.Rand { return c.network.Random(node, "bootstrap", 0) }
	err := runbook.Starter{Cluster: c, System: c.system}.Bootstrap(ctx, randomOf)

	for _, exit := range c.exits.Take() {
		if exit.Code != killedExit || exit.Own {
			c.exits.Add(exit)
		}
	}
	return err
}

// RunCommand implements runbook.Machines. The command is no process of the node, so neither its log nor its exit is the node's.
func (c *programs) RunCommand(ctx context.Context, node string, command runbook.Command) (runbook.Result, error) {
	owner, err := c.member(node)
	if err != nil {
		return runbook.Result{}, err
	}

	m := c.machine(node)
	m.Args = slices.Concat(m.Args[:1], command.Args)
	m.Files = maps.Collect(maps.All(m.Files))
	maps.Copy(m.Files, command.Files)

	var stdout bytes.Buffer
	var exit atomic.Pointer[int]
	k := c.conductor
	g := k.newGuest(m, node+" command", c.clients, k.randomFor(node+" command"))
	g.log = &lines{}
	g.stdout = &stdout
	g.stderr = g.log
	g.clock = owner.clock
	g.done = make(chan struct{})
	g.ended = func() bool { return exit.Load() != nil }
	end := func(code int) {
		exit.CompareAndSwap(nil, &code)
		k.wake()
	}

	g.end = end
	if _, p, _ := c.running(node); p != nil {
		g.beside = p.guest
	} else {
		g.disk = owner.disk.Mount(disk.Owner{PowerOff: func() {}, Kill: func() { end(killedExit) }})
		g.end = func(code int) { g.disk.End(func() { end(code) }) }
	}
	if !k.add(g) {
		return runbook.Result{}, net.ErrClosed
	}

	// If the command ends before its call, the power fails right afterwards.
	var stopping sync.WaitGroup
	running, cancel := context.WithCancel(ctx)
	if stop := command.Stop; stop != nil {
		stopping.Go(func() { _ = owner.disk.StopAtCall(running, stop.Call, stop.Cut) }) // its only error is that of the context
	}

	select {
	case <-g.done:
	case <-ctx.Done():
		g.end(killedExit)
		<-g.done
	}
	cancel()
	stopping.Wait()
	return runbook.Result{Exit: *exit.Load(), Stdout: stdout.Bytes(), Stderr: g.log.text.Bytes()}, ctx.Err()
}

// SaveDisk implements runbook.Machines.
func (c *programs) SaveDisk(node string) (mount func(asCopy bool), err error) {
	m, err := c.member(node)
	if err != nil {
		return nil, err
	}

	saved := m.disk.Save()
	return func(asCopy bool) {
		if asCopy {
			saved.SetCreated(wire.FileTime(time.Now().UnixNano()))
		}
		m.disk.Load(saved)
	}, nil
}

// movedSuffix ends the name of a file that was moved away.
const movedSuffix = ".moved"

// ChangeFiles implements runbook.Machines.
func (c *programs) ChangeFiles(node, pattern string, change runbook.Change) (count int, err error) {
	if change == runbook.MoveBack {
		pattern += movedSuffix
	}

	err = c.betweenTurns(node, func(g *guest) error {
		names, err := fs.Glob(os.DirFS(g.root), strings.TrimPrefix(pattern, "/"))
		for _, name := range names {
			err = errors.Join(err, g.changeFile("/"+name, change))
		}
		count = len(names)
		return err
	})
	return count, err
}

// changeFile changes the real file that the guest reads, and then its disk.
func (g *guest) changeFile(name string, change runbook.Change) (err error) {
	call := wire.Message{Op: wire.Remove, Data: []byte(name)}
	switch change {
	case runbook.Keep:
		return nil
	case runbook.Delete:
		err = os.Remove(g.root + name)
	default:
		to, wasMoved := strings.CutSuffix(name, movedSuffix)
		if !wasMoved {
			to += movedSuffix
		}
		call = wire.Message{Op: wire.Rename, Data: []byte(name + "\x00" + to)}
		err = os.Rename(g.root+name, g.root+to)
	}

	_, isProvided := g.machine.Files[strings.TrimSuffix(name, movedSuffix)]
	if err != nil || isProvided {
		return err
	}
	return g.files.Call(call, wire.FileTime(time.Now().UnixNano()), nil)
}

// ProvideFiles implements runbook.Machines.
func (c *programs) ProvideFiles(node string) error {
	files := c.machine(node).Files
	return c.betweenTurns(node, func(g *guest) (err error) {
		for name, content := range files {
			err = errors.Join(err, os.WriteFile(filepath.Join(g.root, name), content, 0o600))
		}
		return err
	})
}

// betweenTurns lets the conductor call a function with the guest of a running node, once that has its files.
func (c *programs) betweenTurns(node string, do func(*guest) error) error {
	_, p, err := c.running(node)
	if err != nil {
		return err
	}
	select {
	case <-p.guest.running:
	case <-p.done:
	}

	k := c.conductor
	result := make(chan error, 1)
	k.mu.Lock()
	k.errands = append(k.errands, func() {
		if p.guest.ended() {
			result <- errors.New("virtual: " + node + " is not running")
		} else {
			result <- do(p.guest)
		}
	})
	k.mu.Unlock()
	k.wake()

	select {
	case err := <-result:
		return err
	case <-k.done:
		return net.ErrClosed
	}
}
