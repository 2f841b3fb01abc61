package virtual

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing/synctest"
	"time"

	"raftlab/harness/cluster/virtual/internal/limit"
	"raftlab/harness/cluster/virtual/internal/network"
	"raftlab/internal/backend/egress"
	"raftlab/internal/host/scratch"
	"raftlab/internal/virtual/machine"
	"raftlab/internal/virtual/overlay"
)

// conductor gives the processes their turns. A turn begins only when all goroutines of the lab wait, and processes that are due at the same time
// run in the order of their names. The order of the lab's own goroutines, which Go chooses, therefore does not reach a process.
type conductor struct {
	net       *network.Network
	clients   net.IP // of the machine of the clients
	limits    *limit.Set
	setup     *machine.Setup
	egress    *egress.Monitor // nil without a compose project
	temp      *scratch.Dir    // contains the root directory of each process
	storage   storage
	began     time.Time
	realBegin int64 // see service.Spec.Began
	woken     chan struct{}
	done      chan struct{}
	hosts     int // number of hosts when /etc/hosts was last written for all processes
	roots     int // number of root directories so far
	covered   overlay.Coverage
	unread    error    // why covered lacks a process
	lacked    []string // the refused and the ignored calls that some process has made
	cost      cost
	startup   time.Duration // the longest computation of a process before isUp
	isUp      atomic.Bool   // the nodes of a cluster have started

	// mu also guards what other goroutines change in a guest. No other lock is taken while it is held.
	mu      sync.Mutex
	guests  []*guest // by name
	errands []func() // see programs.betweenTurns
	starts  map[string]int
	closed  bool
	broken  error

	withDoubles atomic.Pointer[[]machine.Machine] // see machines
}

func newConductor(n *network.Network, limits *limit.Set, setup *machine.Setup) (*conductor, error) {
	temp, err := scratch.Make()
	if err != nil {
		return nil, err
	}
	made, err := os.Stat(temp.Path())
	if err != nil {
		return nil, errors.Join(err, temp.Close())
	}

	setup.Trace = nil
	k := &conductor{net: n, limits: limits, setup: setup, temp: temp, began: time.Now(), starts: map[string]int{}}
	if setup.Egress != nil {
		k.egress = egress.NewMonitor(*setup.Egress)
	}
	k.storage = storage(temp.Path())
	k.realBegin = made.ModTime().UnixNano()
	k.woken = make(chan struct{}, 1)
	k.done = make(chan struct{})
	k.cost = cost{labBefore: labCPU(), sent: map[string]int{}}

	go k.conduct()
	return k, nil
}

func (k *conductor) wake() {
	select {
	case k.woken <- struct{}{}:
	default:
	}
}

// randomFor returns the random numbers of the next process with this name.
func (k *conductor) randomFor(name string) *rand.Rand {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.starts[name]++
	return k.net.Random(name, "start", k.starts[name])
}

// add reports whether the guest will run.
func (k *conductor) add(g *guest) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.closed {
		return false
	}

	k.guests = append(slices.Clone(k.guests), g)
	slices.SortStableFunc(k.guests, func(a, b *guest) int { return cmp.Compare(a.name, b.name) })
	k.wake()
	return true
}

func (k *conductor) remove(g *guest) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.guests = slices.DeleteFunc(slices.Clone(k.guests), func(other *guest) bool { return other == g })
}

func (k *conductor) conduct() {
	defer close(k.done)
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()

	for {
		synctest.Wait()
		select {
		case <-k.woken:
		default:
		}

		next, closed := k.step()
		if closed {
			return
		}

		if wait := time.Until(next); wait > 0 {
			timer.Reset(wait)
			select {
			case <-timer.C:
			case <-k.woken:
			}
		}
	}
}

// step attends to the first guest that needs it, and returns the time of the next step.
func (k *conductor) step() (next time.Time, closed bool) {
	k.mu.Lock()
	guests := k.guests
	closed = k.closed
	broken := k.broken != nil
	errands := k.errands
	k.errands = nil
	k.mu.Unlock()

	for _, errand := range errands {
		errand()
	}
	if len(errands) > 0 { // their callers go on before the next turn
		return time.Now(), false
	}

	now := time.Now()
	next = now.Add(time.Hour)
	if !broken && !closed && k.halted() {
		k.fail(machine.Halt{At: now})
		return now, false
	}
	if k.setup.StopAt > 0 && !broken && !closed {
		stop := k.began.Add(k.setup.StopAt)
		next = stop
		if !stop.After(now) {
			k.stop(guests)
			return now, false
		}
	}

	for _, g := range guests {
		if closed || broken || g.ended() {
			g.finish(syscall.SIGKILL)
			return now, false
		}

		if len(g.syncs) > 0 { // the disk also works during a pause
			end := g.syncs[0].end
			if !end.After(now) {
				g.executeSync(0)
				return now, false
			}
			if end.Before(next) {
				next = end
			}
		}

		due := g.due(now)
		if due.IsZero() {
			continue
		}
		if !due.After(now) {
			g.turn()
			return now, false
		}
		if due.Before(next) {
			next = due
		}
	}
	return next, closed
}

// stop ends all processes with their stacks in their logs. The stacks come first, because after fail the lab may save the logs at once.
func (k *conductor) stop(guests []*guest) {
	for _, g := range guests {
		g.endProcess(syscall.SIGQUIT)
	}
	k.fail(fmt.Errorf("the run was stopped %v after the cluster started, as requested; "+
		"each running node's log ends with its stack traces", k.setup.StopAt))
	for _, g := range guests {
		g.finish(syscall.SIGKILL)
	}
}

// fail notes that the lab could not continue a process. The run then says nothing about the system.
func (k *conductor) fail(err error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.broken = cmp.Or(k.broken, err)
	if k.setup.Abort != nil {
		k.setup.Abort()
	}
}

func (k *conductor) halted() bool { return k.setup.Halted != nil && k.setup.Halted() }

func (k *conductor) closing() bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.closed || k.broken != nil
}

func (k *conductor) failure() error {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.broken
}

func (k *conductor) close() error {
	k.mu.Lock()
	k.closed = true
	k.mu.Unlock()

	k.wake()
	<-k.done

	k.cost.virtual = time.Since(k.began)
	k.cost.lab = labCPU() - k.cost.labBefore
	return k.temp.Close()
}
