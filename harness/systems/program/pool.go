package program

import (
	"context"
	"encoding/json"
	"sync"
	"time"
)

// offerMax is how long workers wait for the first answer of the program, which may offer to serve them all in one process. A program that
// starts more slowly gets a process for each worker that has begun before its offer.
const offerMax = time.Second

// pool decides whether a group of workers shares one process. The clients are one group, and the workers that ask for the status another.
// Commands have no pool, because only the end of a process makes sure that a command is not executed after its fault.
type pool struct {
	name      string
	firstSlot int

	mu       sync.Mutex
	workers  int
	asked    time.Time // when the first worker started the program
	waitOver bool      // that process has answered or failed
	// answered is closed when the wait is over. The first worker makes it, because New may run outside of virtual time, and the wait for a
	// channel from outside stops that clock.
	answered chan struct{}
	offered  bool
	failed   bool    // a shared process has failed, so each worker gets its own from now on
	shared   *shared // nil while none runs
}

func newPool(name string, firstSlot int) *pool {
	return &pool{name: name, firstSlot: firstSlot}
}

// slot is the nanosecond of each microsecond at which a worker acts in virtual time. A shared process wakes several workers at the same
// time. Go would order them at random, and a seed would not repeat the run. In real time, each worker has noSlot.
type slot int

const (
	noSlot slot = -1
	slots  int  = 1000
)

func (s slot) await() {
	if s != noSlot {
		time.Sleep(time.Duration((slots + int(s) - time.Now().Nanosecond()%slots) % slots))
	}
}

func (p *pool) nextSlot() slot {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.workers++
	return slot((p.firstSlot + p.workers) % slots)
}

// awaitOffer lets only the first worker start the program at once. It returns errStarting if the wait has taken most of the time of ctx.
func (p *pool) awaitOffer(ctx context.Context, w *worker) error {
	p.mu.Lock()
	began := time.Now()
	first := p.asked.IsZero()
	if first {
		p.asked = began
		p.answered = make(chan struct{})
	}
	left := offerMax - began.Sub(p.asked)
	over := p.waitOver
	p.mu.Unlock()
	if w.process != nil || first || left <= 0 || over {
		return nil
	}

	select {
	case <-p.answered:
	case <-ctx.Done():
	case <-time.After(left):
	}
	w.slot.await()

	deadline, limited := ctx.Deadline()
	if ctx.Err() != nil || limited && time.Until(deadline) < time.Since(began) {
		return errStarting
	}
	return nil
}

// endWait lets the other workers go on.
func (p *pool) endWait() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.waitOver {
		p.waitOver = true
		close(p.answered)
	}
}

// accept shares the process of a worker if its valid answer contains the offer. It returns what the worker uses from now on. A worker
// never moves to another process, because its connections may hold locks.
func (p *pool) accept(own *process, answer string, s slot) *process {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.offered || own.considered {
		return own
	}

	own.considered = true
	var offer struct {
		AllClients bool `json:"all_clients"`
	}
	_ = json.Unmarshal([]byte(answer), &offer) // a field of another type is no offer
	if !offer.AllClients {
		return own
	}

	p.offered = true
	p.shared = newShared(own)
	defer p.serve()
	return p.shared.begin(s, own.starting)
}

// serve passes on the answers of the shared process. The caller holds mu.
func (p *pool) serve() {
	shared := p.shared
	go shared.serve(func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.failed = p.failed || p.shared == shared
	})
}

func (p *pool) shares() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.offered && !p.failed
}

// session returns a new session of the shared process, or nil if the worker needs a process of its own.
func (p *pool) session(o Options, s slot, starting time.Duration) (*process, error) {
	if !p.shares() {
		return nil, nil
	}
	s.await() // the sessions get their numbers in the same order in each run

	p.mu.Lock()
	defer p.mu.Unlock()
	if p.shared == nil {
		started, err := start(o, p.name, starting)
		if err != nil {
			return nil, err
		}
		p.shared = newShared(started)
		defer p.serve()
	}
	return p.shared.begin(s, starting), nil
}

// closeIfIdle ends the shared process, unless it has a session.
func (p *pool) closeIfIdle() {
	p.mu.Lock()
	shared := p.shared
	idle := shared != nil && shared.idle()
	if idle {
		p.shared = nil
	}
	p.mu.Unlock()
	if idle {
		shared.stop(nil)
		<-shared.done
	}
}
