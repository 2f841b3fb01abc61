package virtual

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/cespare/xxhash/v2"

	"raftlab/internal/overlay"
	"raftlab/internal/overlay/wire"
)

// guest is one process of a program, and what its kernel knows about it. Only the conductor uses it, except where a comment says otherwise.
type guest struct {
	k              *conductor
	name           string
	machine        overlay.Machine
	random         *rand.Rand
	host, loopback *host
	clock          *clock
	disk           *mounted      // nil for a client, whose files nobody records
	lag            time.Duration // see nodeLag
	stdout, stderr io.Writer
	ended          func() bool
	end            func(exit int) // only its first call has an effect
	done           chan struct{}  // closed when the real process is gone

	process  *overlay.Process // nil before the first turn
	running  chan struct{}    // closed after the first turn
	root     string
	next     time.Time // of its first message or timer, at which its next turn begins; zero if it has none
	sockets  map[int]*socket
	accepted int
	files    *tree
	syncs    []fsync // by their ends
	now      overlay.Turn
	reads    uint64 // of the clock
	refused  []string
	missed   time.Time // when it was the first process to try the last of these calls
	turns    atomic.Uint64

	// Guarded by conductor.mu.
	paused  bool
	resumed time.Time
	posted  []wire.Message
	changed []*socket
}

// A start takes some milliseconds. Many programs take a seed from the clock, so two of them must not start at the same time.
const startMin, startMax = time.Millisecond, 10 * time.Millisecond

// stallMax is the longest time that a goroutine loses before a lock. Go takes the core from a goroutine after 10 ms (forcePreemptNS in
// runtime/proc.go), so this is a wait behind two busy goroutines.
const stallMax = 20 * time.Millisecond

// nodeLag is how long the turn of a node waits for further messages and timers, because the switch to another process costs more than most
// turns. The node still sees each of them at its own time, and the network deducts the wait from the latency, which is never shorter.
const nodeLag = usualDelay / 2

func (k *conductor) newGuest(m overlay.Machine, name string, h *host, random *rand.Rand) *guest {
	return &guest{
		k: k, name: name, machine: m, random: random, host: h, loopback: newLoopback(random.Uint64()), sockets: map[int]*socket{},
		running: make(chan struct{}), next: time.Now().Add(startMin + time.Duration(random.Int64N(int64(startMax-startMin)))),
	}
}

// post adds a message to those of the next turn. Any goroutine may call it.
func (g *guest) post(m wire.Message) {
	g.k.mu.Lock()
	defer g.k.mu.Unlock()
	g.posted = append(g.posted, m)
	g.k.wake()
}

func (g *guest) signal(s syscall.Signal) { g.post(wire.Message{Op: wire.Signal, A: int64(s)}) }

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

// input is the standard input of a client.
type input struct{ g *guest }

func (in input) Write(b []byte) (int, error) {
	if in.g.ended() {
		return 0, syscall.EPIPE
	}
	for part := range slices.Chunk(b, wire.DataMax) {
		in.g.post(wire.Message{Op: wire.Input, Data: slices.Clone(part)})
	}
	return len(b), nil
}

func (in input) Close() error {
	in.g.post(wire.Message{Op: wire.Input})
	return nil
}

// executable waits for the real process. Any goroutine may call it.
func (g *guest) executable(ctx context.Context) (string, error) {
	select {
	case <-g.running:
		return g.process.Executable(), nil
	case <-g.done:
		return "", fmt.Errorf("virtual: %s does not run", g.name)
	case <-ctx.Done():
		return "", ctx.Err()
	}
}

// due returns when the conductor must next attend to the guest, or zero.
func (g *guest) due(now time.Time) time.Time {
	g.k.mu.Lock()
	defer g.k.mu.Unlock()
	if !g.next.IsZero() && g.next.Before(g.resumed) { // the clock jumps over a pause
		g.next = g.resumed
	}
	switch {
	case g.paused:
		return time.Time{}
	case g.process != nil && len(g.posted)+len(g.changed) > 0:
		return now
	case g.process == nil || g.next.IsZero():
		return g.next
	}
	return g.next.Add(g.lag)
}

// turn hands the process what is new. If its time has come, the process then runs until all its goroutines wait.
func (g *guest) turn() {
	var err error
	if g.process == nil {
		err = g.start()
	} else {
		g.gather()
		if g.next.IsZero() || !past(g.next.Add(g.lag)) && g.hasRoom() {
			return
		}
		g.process.From = g.next.UnixNano()
		g.prepare(g.process.Page)
		err = g.process.Continue()
	}
	for g.process != nil && g.collect() && err == nil && g.process.Asks {
		g.prepare(g.process.Page)
		err = g.process.Continue()
	}
	if g.process != nil {
		g.record()
	}
	switch {
	case errors.Is(err, overlay.ErrEnded):
		g.finish(syscall.SIGKILL)
	case err != nil:
		g.endProcess(syscall.SIGQUIT) // before fail; see conductor.stop
		g.k.fail(fmt.Errorf("virtual time cannot run %s: %w", g.name, err))
		g.finish(syscall.SIGKILL)
	}
}

func (g *guest) start() (err error) {
	g.k.roots++
	g.root = filepath.Join(g.k.temp.Path(), fmt.Sprint(g.k.roots))
	if err := g.furnish(); err != nil {
		return err
	}
	m := g.machine
	g.process, err = overlay.Start(m.Program, m.Args, environment(m), func(page *wire.Page) {
		// Some processes switch goroutines at many locks. Others rarely do, as real ones.
		page.Seed, page.Preempt = g.random.Int64(), []int64{0, 1000, 100, 10}[g.random.IntN(4)]
		if g.disk != nil && g.random.IntN(3) == 0 { // a node on a busy machine; a late client would only blur the history
			page.Preempt, page.Stall = 50, int64(stallMax)
		}
		page.Address, page.Buffer = addressOf(g.host.ip, 0)>>16, int64(g.host.net.buffer)
		page.In.Put(wire.Message{Op: wire.Setup, Data: []byte(strings.Join([]string{g.root, cmp.Or(m.WorkDir, "/"), cmp.Or(m.Hostname, m.Name), filepath.Join("/", m.Args[0])}, "\x00"))})
		g.prepare(page)
		page.From = page.Now
	})
	if err != nil {
		return err
	}
	defer close(g.running)
	return g.process.Await()
}

// furnish fills the root directory.
func (g *guest) furnish() (err error) {
	if err = os.Mkdir(g.root, 0o700); err != nil {
		return err
	}
	if g.root, err = filepath.EvalSymlinks(g.root); err != nil { // as the kernel names it to the process
		return err
	}
	m := g.machine
	dirs := append([]string{"/etc", "/tmp", "/root", filepath.Join("/", m.WorkDir)}, m.Dirs...)
	for name := range m.Files {
		dirs = append(dirs, filepath.Dir(name))
	}
	if slices.Sort(dirs); g.disk != nil {
		g.files, err = mountTree(g.disk, g.root, dirs)
	}
	for _, dir := range dirs {
		err = errors.Join(err, os.MkdirAll(filepath.Join(g.root, dir), 0o700))
	}
	for name, text := range m.Files {
		if _, missing := os.Lstat(filepath.Join(g.root, name)); missing != nil { // otherwise, the program has replaced it
			err = errors.Join(err, os.WriteFile(filepath.Join(g.root, name), text, 0o600))
		}
	}
	return errors.Join(err, os.WriteFile(filepath.Join(g.root, "/etc/nsswitch.conf"), []byte("hosts: files\n"), 0o644), g.writeHosts())
}

// writeHosts writes /etc/hosts for this process, and for all others if there is a new node.
func (g *guest) writeHosts() (err error) {
	guests, text := []*guest{g}, g.k.hostsFile()
	if text != g.k.hosts {
		g.k.mu.Lock()
		guests, g.k.hosts = g.k.guests, text
		g.k.mu.Unlock()
	}
	for _, other := range guests {
		if other.root != "" {
			err = errors.Join(err, os.WriteFile(filepath.Join(other.root, "/etc/hosts"), []byte(text), 0o644))
		}
	}
	return err
}

// prepare writes what the process must know when it continues.
func (g *guest) prepare(page *wire.Page) {
	g.clock.mu.Lock()
	page.Now, page.Skew = time.Now().UnixNano(), int64(g.clock.by)
	g.clock.mu.Unlock()
	if g.files != nil {
		page.Careful, page.Full = g.files.careful()
	}
}

// gather fills the inbox in an order that does not depend on the order of the lab's goroutines. What does not fit waits for the next turn.
func (g *guest) gather() {
	g.k.mu.Lock()
	posted, changed := g.posted, g.changed
	g.posted, g.changed = nil, nil
	for _, s := range changed {
		s.changed = false
	}
	g.k.mu.Unlock()
	slices.SortStableFunc(posted, func(a, b wire.Message) int { return cmp.Or(cmp.Compare(a.Op, b.Op), cmp.Compare(a.ID, b.ID)) })
	for i, m := range posted {
		if !g.hasRoom() {
			g.k.mu.Lock()
			g.posted = append(posted[i:], g.posted...)
			g.k.mu.Unlock()
			break
		}
		if m.Op != wire.Datagram || g.sockets[m.ID] != nil {
			g.tell(m)
		}
	}
	slices.SortFunc(changed, func(a, b *socket) int { return cmp.Compare(a.id, b.id) })
	for _, s := range changed {
		if g.sockets[s.id] == s {
			s.report()
		}
	}
}

// hasRoom reports whether the inbox takes the largest message, and some without data.
func (g *guest) hasRoom() bool { return g.process.In.Fits(wire.DataMax + 1024) }

func (g *guest) tell(m wire.Message) {
	now := time.Now()
	if m.At = now.UnixNano(); g.next.IsZero() || now.Before(g.next) {
		g.next = now
	}
	g.process.In.Put(m)
	g.now.In = mixed(g.now.In, m)
}

func mixed(hash uint64, m wire.Message) uint64 {
	return overlay.Mix(hash, uint64(m.Op)+1, uint64(m.ID), uint64(m.A), uint64(m.B), uint64(m.At), xxhash.Sum64(m.Data))
}

// collect executes the messages of the process, and reports whether it is still alive. After a kill in a call, the rest has never happened.
func (g *guest) collect() (alive bool) {
	for m := range g.process.Out.Take {
		if g.ended() {
			return false
		}
		if m.Op != wire.Print || m.ID == 1 && g.disk == nil { // the output of a client is its answer
			g.now.Out = mixed(g.now.Out, m)
		}
		result, err := g.execute(m)
		if g.process.Answer = result; err != nil {
			g.process.Answer = -int64(errnoOf(err))
		}
	}
	return !g.ended()
}

// age returns how long ago the process has sent a message, by its own clock.
func age(m wire.Message) time.Duration { return time.Since(time.Unix(0, m.At)) }

func (g *guest) execute(m wire.Message) (int64, error) {
	switch {
	case m.Op == wire.Print && m.ID == 1:
		_, _ = g.stdout.Write(m.Data) // the process would not notice a failure either
	case m.Op == wire.Print:
		_, _ = g.stderr.Write(m.Data)
	case m.Op == wire.Refused:
		g.refuse(string(m.Data))
	case m.Op == wire.Broken:
		g.giveUp(errors.New(string(m.Data)))
	case m.Op == wire.Sync:
		g.beginSync(m)
	case m.ID >= wire.FirstSocket:
		return g.socketCall(m)
	case g.files != nil:
		return 0, g.fileCall(m)
	}
	return 0, nil
}

func (g *guest) giveUp(err error) {
	g.k.fail(fmt.Errorf("virtual time cannot run %s: %w", g.name, err))
	g.end(killedExit)
}

// refuse names in the log and in the verdict what the program has tried in vain.
func (g *guest) refuse(what string) {
	if !slices.Contains(g.refused, what) {
		g.refused, g.missed = append(g.refused, what), time.Time{}
		if !slices.Contains(g.k.refused, what) {
			g.k.refused, g.missed = append(g.k.refused, what), time.Now()
		}
		fmt.Fprintf(g.stderr, "raftlab: virtual time does not have %s, so the call failed\n", what)
		g.k.net.limits.add(fmt.Sprintf("the program asked for %s, which virtual time does not have (use containers)", what))
	}
}

func errnoOf(err error) syscall.Errno {
	number := syscall.EIO
	if unknown := (*net.DNSError)(nil); errors.As(err, &unknown) { // an address outside of the cluster
		return syscall.ENETUNREACH
	}
	errors.As(err, &number)
	return number
}

// record notes what the process has done in its turn.
func (g *guest) record() {
	p := g.process
	g.turns.Add(1)
	g.now.At, g.now.Process, g.now.Order = time.Since(g.k.began), g.name, p.Hash
	g.k.setup.Trace, g.now = append(g.k.setup.Trace, g.now), overlay.Turn{}
	if g.next = (time.Time{}); p.Next != 0 {
		g.next = time.Unix(0, p.Next)
	}
	g.clock.mu.Lock()
	defer g.clock.mu.Unlock()
	g.clock.reads, g.reads = g.clock.reads+p.ClockReads-g.reads, p.ClockReads
}

// finish ends the real process, and releases all that it had.
func (g *guest) finish(signal syscall.Signal) {
	exit := g.endProcess(signal)
	// Many programs only probe for a call, so a call that an earlier process has done without is no excuse. Nor is an end by a signal.
	if !g.ended() && g.disk != nil && exit != 0 && exit < 128 && time.Since(g.missed) < time.Second {
		g.giveUp(fmt.Errorf("it ended after it had asked for %s; use containers", g.refused[len(g.refused)-1]))
	}
	g.end(exit)
	for _, s := range sorted(g.sockets) {
		s.close(false)
	}
	g.loopback.kill()
	if g.files != nil {
		g.files.close()
	}
	_ = os.RemoveAll(g.root) // conductor.close tries again, and reports the error
	g.k.remove(g)
	close(g.done)
}

// endProcess ends the real process, and logs what its runtime has printed. It wakes no goroutine of the lab.
func (g *guest) endProcess(signal syscall.Signal) (exit int) {
	if g.process == nil {
		return killedExit
	}
	g.k.unread = cmp.Or(g.k.unread, g.k.covered.Add(g.process))
	exit, printed := g.process.End(signal)
	if g.process = nil; !g.ended() || signal == syscall.SIGQUIT {
		_, _ = g.stderr.Write(printed)
	}
	return exit
}
