package virtual

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"raftlab/harness/cluster/virtual/internal/disk"
	"raftlab/harness/cluster/virtual/internal/network"
	"raftlab/harness/cluster/virtual/internal/supervisor"
	"raftlab/internal/backend/containers"
	"raftlab/internal/harness/control"
	"raftlab/internal/sorted"
	"raftlab/internal/virtual/machine"
	"raftlab/internal/virtual/overlay"
	"raftlab/internal/virtual/wire"
)

// guest is one process of a program, and what its kernel knows about it. Only the conductor uses it, except where a comment says otherwise.
type guest struct {
	k              *conductor
	name           string
	machine        machine.Machine
	random         *rand.Rand
	host, loopback *network.Host
	clock          *clock
	disk           *disk.Mount   // nil for a client, whose files nobody records
	lag            time.Duration // see nodeLag
	stdout, stderr io.Writer
	assertions     io.Writer // nil for a client
	log            *lines    // nil for a client
	beside         *guest    // the process whose root directory it shares; nil for most
	ended          func() bool
	end            func(exit int) // only its first call has an effect
	done           chan struct{}  // closed when the real process is gone

	process  *overlay.Process // nil before the first turn
	running  chan struct{}    // closed after the first turn
	root     string
	next     time.Time // of its first message or timer, at which its next turn begins; zero if it has none
	latest   time.Time // at which it gets that turn
	sockets  map[int]*socket
	accepted int
	files    *disk.Tree
	syncs    []fsync // by their ends
	now      machine.Turn
	reads    uint64 // of the clock
	sent     int    // writes to sockets
	missed   string // the last refused or ignored call that no process had tried before
	missedAt time.Time
	exited   bool // the supervisor has reported the end of its main command
	busy     busyPeriod
	served   bool    // it has replied on a connection that it has accepted
	answered request // the last one
	turns    atomic.Uint64
	quit     atomic.Bool  // the process has ended by itself
	signaled atomic.Bool  // a real signal has ended it, which another program of this machine may have sent
	told     atomic.Int64 // the last signal of the lab

	exitStack atomic.Pointer[string] // of the goroutine that has called os.Exit

	// Guarded by conductor.mu.
	paused  bool
	resumed time.Time
	posted  []wire.Message
	changed []*socket
	jobs    map[int]*job // by number; nil after the end
}

// A start takes some milliseconds. Many programs take a seed from the clock, so two of them must not start at the same time.
const startMin, startMax = time.Millisecond, 10 * time.Millisecond

// stallMax is the longest time that a goroutine loses before a lock. Go takes the core from a goroutine after 10 ms (forcePreemptNS in
// runtime/proc.go), so this is a wait behind two busy goroutines.
const stallMax = 20 * time.Millisecond

// nodeLag is how long the turn of a node waits for further messages and timers, because the switch to another process costs more than most
// turns. The node still sees each of them at its own time, and the network deducts the wait from the latency, which is never shorter.
const nodeLag = usualDelay / 2

// inputLag is the same for the operations that a client gets. A reply of a node never waits, because a late answer would blur the history.
const inputLag = nodeLag

func (k *conductor) newGuest(m machine.Machine, name string, h *network.Host, random *rand.Rand) *guest {
	return &guest{
		k:        k,
		name:     name,
		machine:  m,
		random:   random,
		host:     h,
		loopback: network.NewLoopback(random.Uint64()),
		sockets:  map[int]*socket{},
		jobs:     map[int]*job{},
		running:  make(chan struct{}),
		next:     time.Now().Add(startMin + time.Duration(random.Int64N(int64(startMax-startMin)))),
	}
}

// post adds a message to those of the next turn. Any goroutine may call it.
func (g *guest) post(m wire.Message) {
	g.k.mu.Lock()
	defer g.k.mu.Unlock()
	g.posted = append(g.posted, m)
	g.k.wake()
}

func (g *guest) signal(s syscall.Signal) {
	g.told.Store(int64(s))
	g.post(wire.Message{Op: wire.Signal, A: int64(s)})
}

// exitOf returns what only virtual time knows of an exit.
func (g *guest) exitOf(code int) containers.Exit {
	exit := containers.Exit{Code: code, Own: g.hasEndedItself(code)}
	stack := g.exitStack.Load()
	if exit.Own && stack != nil {
		exit.Stack = *stack
	}
	return exit
}

// hasEndedItself reports whether neither the lab nor another program has caused an exit. A supervisor ends the run if one of its processes
// is killed from outside.
func (g *guest) hasEndedItself(exit int) bool {
	obeys := int64(exit) == 128+g.told.Load()
	return g.quit.Load() && !g.signaled.Load() && !obeys
}

func (g *guest) pause(paused bool) {
	g.k.mu.Lock()
	defer g.k.mu.Unlock()
	if g.paused && !paused {
		g.resumed = time.Now()
	}
	g.paused = paused
	g.k.wake()
}

func (g *guest) isPaused() bool {
	g.k.mu.Lock()
	defer g.k.mu.Unlock()
	return g.paused
}

// executable waits for the real process. Any goroutine may call it.
func (g *guest) executable(ctx context.Context) (string, error) {
	select {
	case <-g.running:
		return g.process.Executable(), nil
	case <-g.done:
		return "", fmt.Errorf("virtual: %s is not running", g.name)
	case <-ctx.Done():
		return "", ctx.Err()
	}
}

func (g *guest) start() (err error) {
	g.k.roots++
	g.root = filepath.Join(g.k.temp.Path(), fmt.Sprint(g.k.roots))

	start := g.startProgram
	if g.machine.Container != nil {
		start = g.startImage
	}

	g.process, err = start(func(page *wire.Page) {
		page.Seed = g.random.Int64()

		// Some processes switch goroutines at many locks, or threads at many calls. Others rarely do, as real ones.
		page.Preempt = []int64{0, 1000, 100, 10}[g.random.IntN(4)]
		if g.disk != nil && g.random.IntN(3) == 0 { // a node on a busy machine; a late client would only blur the history
			page.Preempt = 50
			page.Stall = int64(stallMax)
		}

		page.Address = addressOf(g.host.IP, 0) >> 16
		page.Confined = g.isConfined()
		page.Buffer = network.Window
		g.prepare(page)
		page.From = page.Now
	})
	if err != nil {
		return err
	}

	g.process.Halted = g.k.setup.Halted
	g.process.BeforeExit = g.addCoverage
	g.process.LoopAfter = g.loopAfter()
	defer close(g.running)
	return g.process.Await()
}

// startProgram starts a Go program that was built with the overlay.
func (g *guest) startProgram(prepare func(*wire.Page)) (*overlay.Process, error) {
	if err := g.furnish(); err != nil {
		return nil, err
	}

	m := g.machine
	return overlay.Start(m.Program, m.Args, environment(m), func(page *wire.Page) {
		setup := []string{g.root, cmp.Or(m.WorkDir, "/"), cmp.Or(m.Hostname, m.Name), filepath.Join("/", m.Args[0]), g.assertionsFile()}
		page.In.Put(wire.Message{Op: wire.Setup, Data: []byte(strings.Join(setup, "\x00"))})
		if g.files != nil {
			for _, times := range g.files.Times {
				if page.In.Fits(2 * wire.DataMax) { // about 100,000 files fit
					page.In.Put(times)
				}
			}
		}
		prepare(page)
	})
}

// assertionsFile returns the path whose content goes to the lab and not to the disk, or an empty string.
func (g *guest) assertionsFile() string {
	if g.assertions == nil {
		return ""
	}
	return overlay.Variable(g.machine.Env, control.AssertionsVariable)
}

// fail ends the run, which then says nothing about the system.
func (g *guest) fail(err error) {
	err = fmt.Errorf("virtual time cannot run %s: %w", g.name, err)
	if g.disk != nil {
		err = machine.LostNode{Cause: err}
	}
	g.k.fail(err)
}

func (g *guest) giveUp(err error) {
	g.fail(err)
	g.end(killedExit)
}

// finish ends the real process, and releases all that it had.
func (g *guest) finish(signal syscall.Signal) {
	exit, _ := g.endProcess(signal)
	g.checkSupervisor()

	// Many programs only probe for a call, so a call that an earlier process has done without is no excuse.
	if !g.ended() && g.disk != nil && g.failedItself(exit) && time.Since(g.missedAt) < time.Second {
		g.giveUp(fmt.Errorf("it exited after asking for %s; use containers, unless its log shows another cause: %s",
			g.missed, g.log.end()))
	}

	g.quit.Store(!g.ended())
	g.end(exit)
	g.endJobs()
	for _, s := range sorted.Values(g.sockets) {
		s.close(false)
	}
	g.loopback.Kill()

	if g.files != nil {
		g.files.Close()
	}
	if g.beside == nil {
		_ = os.RemoveAll(g.root) // conductor.close tries again, and reports the error
	}

	g.k.remove(g)
	close(g.done)
}

// failedItself reports whether an exit code can be the answer of a program to an error. abort(3) sends SIGABRT. Process 1 does not get that
// (pid_namespaces(7)), so glibc and musl go on to an instruction that faults.
func (g *guest) failedItself(exit int) bool {
	switch syscall.Signal(exit - 128) {
	case syscall.SIGABRT, syscall.SIGSEGV, syscall.SIGILL, syscall.SIGTRAP:
		return g.machine.Container != nil
	}
	return exit != 0 && exit < 128
}

func (g *guest) addCoverage() {
	err := g.k.covered.Add(g.process)
	g.k.unread = cmp.Or(g.k.unread, err)
}

// endProcess ends the real process, and logs what its runtime has printed. It wakes no goroutine of the lab.
func (g *guest) endProcess(signal syscall.Signal) (exit int, printed []byte) {
	if g.process == nil {
		return killedExit, nil
	}

	end := supervisor.Stop
	if g.machine.Container == nil {
		end = (*overlay.Process).End
		g.addCoverage()
	}
	exit, printed = end(g.process, signal)
	printed, stack, hasExited := bytes.Cut(printed, []byte(wire.ExitMark))
	if hasExited {
		g.exitStack.Store(new(string(stack)))
	}
	g.signaled.Store(g.machine.Container == nil && g.process.Signaled)
	g.k.cost.add(g)
	g.process = nil

	if g.machine.Container != nil && len(printed) > 0 && signal != syscall.SIGQUIT { // the programs print through messages
		g.fail(fmt.Errorf("its supervisor crashed: %.500s", printed))
	}
	if !g.ended() || signal == syscall.SIGQUIT {
		_, _ = g.stderr.Write(printed)
	}
	return exit, printed
}
