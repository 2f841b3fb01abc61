//go:build linux && amd64

// Package kernel is the scheduler of a supervisor, and its answers to system calls.
//
// The real kernel does most of the work. It repeats if only one thread runs, and if no call ever waits in it. So a call that would wait is
// held at its entry until it can finish at once. Time, random bytes, futexes and the network are emulated.
//
// A call goes this way. The filter of seccomp stops the thread (filter.go). The scheduler charges the time of the call, and may let
// another thread run first (thread.go). It then asks the handler that the table names (table.go). A handler begins by naming its
// arguments, and returns an outcome: a result, pass if the real kernel can execute the call now, or waits. After a wait the same handler
// is asked again from its beginning, so it keeps in thread.call what it has already done.
//
// Code below a handler ends the call with a panic: an error number, such as EFAULT for a bad pointer, becomes the result.
package kernel

import (
	"cmp"
	"container/heap"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"runtime/debug"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"raftlab/harness/cluster/virtual/internal/supervisor/inet"
	"raftlab/harness/cluster/virtual/internal/supervisor/instruction"
	"raftlab/harness/cluster/virtual/internal/supervisor/mirror"
	"raftlab/harness/cluster/virtual/internal/supervisor/protocol"
	"raftlab/harness/cluster/virtual/internal/supervisor/recorder"
	"raftlab/harness/cluster/virtual/internal/supervisor/sandbox"
	"raftlab/harness/cluster/virtual/internal/supervisor/tracee"
	"raftlab/harness/cluster/virtual/internal/supervisor/vdso"
	"raftlab/internal/virtual/wire"
)

// Times are in nanoseconds, by the clock of the lab.
const (
	nanosecond  = int64(time.Nanosecond)
	microsecond = int64(time.Microsecond)
	millisecond = int64(time.Millisecond)
	second      = int64(time.Second)

	// ahead is how far a service that has work may run beyond the end of its turn. Otherwise, each call would cost a turn.
	ahead = 100 * microsecond
	// sliceMax is the longest time for which a thread keeps the core.
	sliceMax = 200 * microsecond
)

type kernel struct {
	page *wire.Page
	spec protocol.Spec
	box  *sandbox.Sandbox

	now, skew int64
	clock     *vdso.Clock
	events    events
	serial    int
	nextStall int64 // the earliest time

	random  *rand.Rand    // decides the order
	entropy *rand.ChaCha8 // is what programs get
	bootID  [16]byte
	hash    uint64

	processes []*process
	threads   map[int]*thread // by real id
	early     map[int]bool    // new threads that have stopped before their parents
	ready     []*thread
	urgent    []*thread // run next, in this order
	current   *thread
	watchers  []*thread
	polled    []unix.PollFd
	futexes   []*thread
	commands  map[int]*command
	killing   bool // a program or the lab is sending SIGKILL

	mirrors  *mirror.Set
	network  *inet.Stack
	sockets  map[uint64]*inet.Socket // by real inode
	timerfds map[uint64]*timerfd     // the same

	files     files
	recorder  protocol.Recorder
	hasDisk   bool // some mount is recorded
	sites     map[fileVersion][]instruction.Site
	processor instruction.Processor
	named     map[string]bool // limits that the lab knows
	buffer    []byte
	ticker    tracee.Ticker // of the watchdog
	ticking   bool
	passed    time.Time // the real time at which the lab has last passed the turn

	busy     busyPeriod
	wasIdle  bool          // in the last step
	resting  int           // threads that have work, but lose time; see thread.rest
	measured time.Duration // the real CPU time of the supervisor; see measureBusyPeriod
}

// ended is the panic with which a supervisor ends. It is the exit code.
type ended int

// Run is the life of a supervisor. It returns the exit code when all processes are gone.
func Run(page *wire.Page) (exit int) {
	k := &kernel{
		page: page, now: page.From, passed: time.Now(), threads: map[int]*thread{}, early: map[int]bool{}, commands: map[int]*command{},
		sockets: map[uint64]*inet.Socket{}, timerfds: map[uint64]*timerfd{}, sites: map[fileVersion][]instruction.Site{},
		processor: instruction.Processor{}, named: map[string]bool{},
	}

	defer func() {
		cause := recover()
		if k.box != nil {
			k.keepTimes()
			k.box.Close()
		}
		exit = k.end(cause)
	}()

	k.boot()
	for {
		k.step()
	}
}

// end tells the lab if the supervisor is the cause of its own end.
func (k *kernel) end(cause any) (exit int) {
	text := fmt.Sprintf("the supervisor has a bug: %v\n%s", cause, debug.Stack())
	switch cause := cause.(type) {
	case ended:
		return int(cause)
	case tracee.Fault:
		text = cause.Error()
	}

	if !k.page.Out.Fits(len(text)) {
		k.page.Out = wire.Box{}
	}
	k.page.Out.Put(wire.Message{Op: wire.Broken, At: k.page.Now, Data: []byte(text)})
	return 1
}

func (k *kernel) boot() {
	tracee.Check("read the setup", json.Unmarshal(k.page.In.Pop().Data, &k.spec))
	k.skew = k.page.Skew

	var seed [32]byte
	binary.LittleEndian.PutUint64(seed[:], uint64(k.page.Seed))
	k.random = rand.New(rand.NewPCG(uint64(k.page.Seed), 0))
	k.entropy = rand.NewChaCha8(seed)
	k.bootID = k.randomID()

	k.ticker = tracee.NewTicker()
	tracee.MuteStops()
	k.box = sandbox.New(k.spec, uint32(k.page.Address), filter())
	k.mirrors = mirror.NewSet(k.box.Door)
	k.network = inet.NewStack(k)

	for i, m := range k.spec.Mounts { // as the kernel names it, which matters for a target such as /var/run/x
		k.spec.Mounts[i].Target = cmp.Or(k.canonical(m.Target), m.Target)
	}
	k.recorder = recorder.New(k.spec, k)
	k.hasDisk = slices.ContainsFunc(k.spec.Mounts, func(m protocol.Mount) bool { return m.Recorded })
	if k.hasDisk && k.recorder == nil {
		tracee.Fail("the supervisor cannot put a mount on the lab's disk")
	}
	k.openFiles()
	k.writeLibrary()

	hasMain := len(k.spec.Main.Args) > 0
	if k.spec.Init || !hasMain {
		k.box.Idle()
	}
	if hasMain {
		k.start(protocol.Main, k.spec.Main)
	}
}

func (k *kernel) randomID() (id [16]byte) {
	_, _ = k.entropy.Read(id[:]) // never fails
	return id
}

// step does the next thing: it applies what is due, runs a thread, lets time pass, or ends the turn.
func (k *kernel) step() {
	k.current = nil
	for at, found := k.page.In.First(); found && at <= k.now; at, found = k.page.In.First() {
		k.apply(k.page.In.Pop())
	}
	for len(k.events) > 0 && k.events[0].at <= k.now {
		heap.Pop(&k.events).(*event).do()
	}
	k.wakeWatchers()
	k.endBusyPeriod()

	next, found := k.page.In.First()
	if len(k.events) > 0 && (!found || k.events[0].at < next) {
		next = k.events[0].at
		found = true
	}

	switch {
	case len(k.ready) > 0 && k.now <= k.page.Now+ahead:
		k.choose().runSlice()
	case len(k.ready) > 0:
		k.endTurn(k.now)
	case found && next <= max(k.now, k.page.Now):
		k.now = max(k.now, next)
	default:
		k.endTurn(next)
	}
}

func (k *kernel) choose() *thread {
	i := -1
	for i < 0 && len(k.urgent) > 0 {
		i = slices.Index(k.ready, k.urgent[0])
		k.urgent = k.urgent[1:]
	}
	if i < 0 {
		i = k.random.IntN(len(k.ready))
	}

	k.current = k.ready[i]
	k.ready = slices.Delete(k.ready, i, i+1)
	return k.current
}

func (k *kernel) apply(m wire.Message) {
	switch m.Op {
	case wire.Setup:
		var c protocol.Command
		tracee.Check("read a command", json.Unmarshal(m.Data, &c))
		k.start(m.ID, c)
	case wire.Signal:
		k.signalCommand(m.ID, unix.Signal(m.A))
	case wire.Input:
		k.commands[m.ID].feed(m.Data)
	case wire.Synced:
		k.synced(m.ID, unix.Errno(m.A))
	default:
		k.network.Deliver(m)
	}
}

// wakeWatchers takes what the programs have printed or closed, and asks the kernel which waiting calls could finish now.
func (k *kernel) wakeWatchers() {
	for {
		k.polled = append(k.polled[:0], unix.PollFd{Fd: int32(k.mirrors.FD), Events: unix.POLLIN})
		for _, t := range k.watchers {
			k.polled = append(k.polled, t.watch...)
		}

		if pollNow(k.polled) == 0 {
			return
		}
		if k.polled[0].Revents == 0 {
			break
		}
		k.mirrors.Dispatch()
	}

	rest := k.polled[1:]
	for _, t := range slices.Clone(k.watchers) {
		own := rest[:len(t.watch)]
		rest = rest[len(own):]
		if slices.ContainsFunc(own, func(p unix.PollFd) bool { return p.Revents != 0 }) {
			t.wake()
		}
	}
}

// wall returns what the wall clock of the service shows.
func (k *kernel) wall() int64 { return k.now + k.skew }

// event is something that happens at a time.
type event struct {
	at     int64
	onWall bool // it moves when the wall clock is set
	do     func()

	serial, index int
}

// events is a heap.
type events []*event

func (e events) Len() int { return len(e) }

func (e events) Less(i, j int) bool {
	if e[i].at != e[j].at {
		return e[i].at < e[j].at
	}
	return e[i].serial < e[j].serial
}

func (e events) Swap(i, j int) {
	e[i], e[j] = e[j], e[i]
	e[i].index, e[j].index = i, j
}

func (e *events) Push(x any) {
	x.(*event).index = len(*e)
	*e = append(*e, x.(*event))
}

func (e *events) Pop() any {
	last := (*e)[len(*e)-1]
	*e = (*e)[:len(*e)-1]
	last.index = -1
	return last
}

func (k *kernel) after(delay int64, do func()) *event {
	k.serial++
	e := &event{at: k.now + delay, do: do, serial: k.serial}
	heap.Push(&k.events, e)
	return e
}

// cancel accepts nil, and an event that has happened.
func (k *kernel) cancel(e *event) {
	if e != nil && e.index >= 0 {
		heap.Remove(&k.events, e.index)
	}
}

func (k *kernel) setSkew(skew int64) {
	if skew == k.skew {
		return
	}

	for _, e := range k.events {
		if e.onWall {
			e.at -= skew - k.skew
		}
	}
	k.skew = skew
	heap.Init(&k.events)
}

func without[T comparable](list []T, x T) []T {
	if i := slices.Index(list, x); i >= 0 {
		return slices.Delete(list, i, i+1)
	}
	return list
}
