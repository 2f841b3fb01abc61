package raftkv

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"sync/atomic"
	"time"

	"raftlab/harness/attempt"
	"raftlab/harness/workload"
	"raftlab/internal/history/calls"
	"raftlab/linearizability"
	raftd "raftlab/node/client"
)

// locking has the functions of the workload lock.
var locking = map[linearizability.Kind]func(*application, context.Context, linearizability.Operation) linearizability.Result{
	workload.Acquire: (*application).acquire, workload.Await: (*application).acquire, workload.Release: (*application).release,
	workload.Renew: (*application).renew, workload.FencedWrite: (*application).fencedWrite,
}

// A Lease renews itself after each third of its TTL, and ends a tenth before it. With twice the lease of the workload as its TTL, it always
// has a whole lease of the workload left while the cluster works.
const ttlMin = 2 * time.Second

func ttlOf(lease calls.Number) time.Duration { return max(2*milliseconds(lease), ttlMin) + untie }

func milliseconds(n calls.Number) time.Duration { return time.Duration(n) * time.Millisecond }

// holder is a caller that has a Lease. The workload lets a holder stall by not calling it. The holder is then paused: its renewals wait
// until its next operation.
type holder struct {
	app   *application
	lease *raftd.Lease
	ttl   time.Duration
	awake atomic.Pointer[time.Time] // until when the holder runs; nil while it waits for the lock
	woken chan struct{}
}

// holderID lets a client find its holder at any node.
type holderID struct {
	client     int
	key, token string
}

// wake lets the holder run for less than the time between two renewals.
func (h *holder) wake() {
	h.awake.Store(new(time.Now().Add(h.ttl / 4)))
	select {
	case h.woken <- struct{}{}:
	default:
	}
}

// pausable is a context whose requests wait while the holder is paused. The renewals of a Lease have the values of the context of Lock, and
// each request begins by asking for the value of package httptrace. A hook of that package would come too late: net/http then chooses at
// random whether it still sends a request whose context has ended.
type pausable struct {
	context.Context
	holder *holder
}

func (p pausable) Value(key any) any {
	h := p.holder
	for until := h.awake.Load(); until != nil && time.Now().After(*until) && h.app.life.Err() == nil; until = h.awake.Load() {
		select {
		case <-h.woken:
			time.Sleep(untie / 100) // the operation goes first
		case <-h.app.life.Done():
		}
	}
	return p.Context.Value(key)
}

// drop ends the renewals of a holder whose application has ended, so that no request gets through.
func (h *holder) drop() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Millisecond)
	defer cancel()
	h.lease.Release(ctx)
}

// leavingMax is the time after the timeout of an operation in which a contender that has no key returns.
const leavingMax = 10 * time.Millisecond

// acquire executes acquire and await. A contender needs some time to leave the queue, which may outlast the operation.
func (a *application) acquire(ctx context.Context, op linearizability.Operation) linearizability.Result {
	hold, err := calls.Parse[calls.Hold](op.Value)
	if op.Kind == workload.Acquire {
		hold.Lease, err = calls.Parse[calls.Number](op.Value)
	}
	if err != nil {
		return invalid(op, err)
	}

	h := &holder{app: a, ttl: ttlOf(hold.Lease), woken: make(chan struct{}, 1)}
	done := make(chan linearizability.Result, 1)
	a.contenders.Add(1)
	a.running.Go(func() {
		result := h.contend(pausable{ctx, h}, op, milliseconds(hold.Wait))
		a.contenders.Add(-1)
		done <- result
	})
	select {
	case result := <-done:
		return result
	case <-ctx.Done():
	}

	select {
	case result := <-done:
		return result
	case <-time.After(leavingMax):
		return attempt.Unknown("timeout: the contender has not left the queue yet")
	}
}

// contend asks for the lock. Some callers first make a call that they give up at once, which must leave nothing behind.
func (h *holder) contend(ctx context.Context, op linearizability.Operation, wait time.Duration) linearizability.Result {
	waiting, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	random := rand.New(rand.NewPCG(uint64(op.ID), 1))
	c := h.app.client

	var err error
	switch random.IntN(16) {
	case 0:
		h.lease, err = h.giveUpBeforeTheRequestArrives(ctx, op.Key)
	case 1:
		hasty, cancel := context.WithTimeout(ctx, time.Duration(random.Int64N(int64(10*time.Millisecond))))
		defer cancel()
		h.lease, err = c.Lock(hasty, op.Key, h.ttl)
	}

	undecided := func() bool { return h.lease == nil && raftd.OutcomeOf(err) != raftd.Unknown }
	err = onlyUnknown(err)
	switch {
	case !undecided() || wait == 0:
	case random.IntN(2) == 0:
		h.lease, err = c.Lock(waiting, op.Key, h.ttl)
	default:
		h.lease, err = c.Elect(waiting, op.Key, fmt.Sprint("client ", op.Client), h.ttl)
	}
	if undecided() && !errors.Is(err, raftd.ErrLocked) { // on slow links, the wait is over before the contender has seen the queue
		h.lease, err = c.TryLock(ctx, op.Key, h.ttl)
	}

	switch {
	case h.lease != nil:
		h.wake()
		h.checkExpiry()
		h.checkPredecessors(op.Key)
		token := strconv.FormatUint(uint64(h.lease.Token()), 10)
		h.app.system.holders.Store(holderID{op.Client, op.Key, token}, h)
		return linearizability.Result{Outcome: linearizability.OK, Got: &token}
	case undecided() && errors.Is(err, raftd.ErrLocked):
		return resultOf(nil, nil)
	}
	return resultOf(err, nil)
}

func onlyUnknown(err error) error {
	if raftd.OutcomeOf(err) == raftd.Unknown {
		return err
	}
	return nil
}

// giveUpBeforeTheRequestArrives cancels a call of Lock while the request with which it joins the queue is on its way.
func (h *holder) giveUpBeforeTheRequestArrives(ctx context.Context, name string) (*raftd.Lease, error) {
	outer := h.app.current.Load()
	defer h.app.current.CompareAndSwap(nil, outer)

	c, hasty := h.app.newCall(ctx, true, script{mishaps: []mishap{{request: delayed, reply: abandoned}}})
	defer c.end(ctx)
	return h.app.client.Lock(hasty, name, h.ttl)
}

// resultOf returns the result of an operation whose call of the Go client has returned err.
func resultOf(err error, output any) linearizability.Result {
	switch raftd.OutcomeOf(err) {
	case raftd.Failed:
		return attempt.Failed("%v", err)
	case raftd.Unknown:
		return attempt.Unknown("%v", err)
	}
	return answered(linearizability.Result{Outcome: linearizability.OK}, output)
}

// asHolder wakes the holder of a token, and executes a function.
func (a *application) asHolder(op linearizability.Operation, token string, do func(*holder) linearizability.Result) linearizability.Result {
	found, ok := a.system.holders.Load(holderID{op.Client, op.Key, token})
	if !ok {
		return provoked(attempt.Failed("the holder of the token %s has ended with its connection", token))
	}
	h := found.(*holder)
	h.checkExpiry()
	h.wake()
	return do(h)
}

func (a *application) release(ctx context.Context, op linearizability.Operation) linearizability.Result {
	return a.asHolder(op, op.Value, func(h *holder) linearizability.Result {
		a.system.holders.Delete(holderID{op.Client, op.Key, op.Value})
		err := h.lease.Release(ctx)
		if err == nil {
			a.checkGone(ctx, h.key())
		}
		return resultOf(err, nil)
	})
}

// renew waits until the renewals of the Lease cover the time that the workload asks for. It then reads whether the key exists.
func (a *application) renew(ctx context.Context, op linearizability.Operation) linearizability.Result {
	hold, err := calls.Parse[calls.Hold](op.Value)
	if err != nil {
		return invalid(op, err)
	}

	promised := time.Now().Add(milliseconds(hold.Lease))
	return a.asHolder(op, strconv.FormatUint(uint64(hold.Token), 10), func(h *holder) linearizability.Result {
		for h.lease.Expires().Add(-h.ttl / 10).Before(promised) {
			select {
			case <-h.lease.Context().Done():
				return resultOf(nil, false)
			case <-ctx.Done():
				return attempt.Unknown("timeout: no renewal has succeeded")
			case <-time.After(h.ttl / 100):
				h.wake()
			}
		}
		return a.fenced(ctx, h, raftd.OpGet(op.Key))
	})
}

// fencedWrite does not look at the context of the lease, like a holder that was paused just after it had looked.
func (a *application) fencedWrite(ctx context.Context, op linearizability.Operation) linearizability.Result {
	return a.asHolder(op, op.Value, func(h *holder) linearizability.Result {
		return a.fenced(ctx, h, raftd.OpPut(op.Key+"-resource", raftd.Value{Data: []byte(op.Value)}))
	})
}

func (a *application) fenced(ctx context.Context, h *holder, step raftd.Op) linearizability.Result {
	_, err := a.client.Txn(ctx, raftd.Txn{If: []raftd.Check{h.lease.Check()}, Then: []raftd.Op{step}})
	if errors.Is(err, raftd.ErrCondition) {
		h.checkEnded(a, "its key is gone")
		return resultOf(nil, false)
	}
	return resultOf(err, true)
}
