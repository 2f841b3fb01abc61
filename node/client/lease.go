package client

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"sync"
	"sync/atomic"
	"time"

	"raftlab/node/internal/lockqueue"
)

// ErrLeaseLost is the cause with which the context of a Lease ends if it could not be renewed in time, its key was deleted or overwritten, or its client
// was closed.
var ErrLeaseLost = errors.New("client: the lease was lost")

// Lease is a held lock or a won election. It renews itself until Release or Client.Close. A Lease is safe for concurrent use.
type Lease struct {
	bid
	client *Client
	key    string
	token  Version
	ctx    context.Context
	cancel context.CancelCauseFunc
	// unsettled is the idempotency key of the first write, if this write may still be on its way to the cluster.
	unsettled string
	written   atomic.Pointer[time.Time] // when the last successful write was sent; nil before the first
	gone      atomic.Bool               // the key is no contender, and never will be
	removing  atomic.Bool               // Client.background removes the key
	watching  sync.WaitGroup            // see watchKey
}

func newLease(ctx context.Context, c *Client, b bid) *Lease {
	l := &Lease{bid: b, client: c, key: b.name + "/" + c.random.name()}
	l.ctx, l.cancel = context.WithCancelCause(context.WithoutCancel(ctx))

	forget := context.AfterFunc(c.background.ctx, func() { l.cancel(ErrLeaseLost) })
	context.AfterFunc(l.ctx, func() { forget() })
	return l
}

// Token returns the fencing token. It stays the same over renewals, and every later holder has a higher one. A process can be suspended at
// any time, so a resource outside the cluster must refuse a token that is lower than one it has seen.
func (l *Lease) Token() Version { return l.token }

// Context ends at Release, at Client.Close, or a tenth of the TTL before Expires. Its methods Err and Done read the clock, so they are right
// at once after the process was suspended. A context that was derived from it earlier ends a moment later.
//
// It also ends when another client deletes or overwrites the key, but the next holder does not wait for that. If the client holds more than 32 locks, or
// the node has many watches, the lease may notice this only at its next renewal.
func (l *Lease) Context() context.Context { return leaseContext{l.ctx, l} }

type leaseContext struct {
	context.Context
	lease *Lease
}

func (c leaseContext) Err() error {
	c.lease.endIfLost()
	return c.Context.Err()
}

func (c leaseContext) Done() <-chan struct{} {
	c.lease.endIfLost()
	return c.Context.Done()
}

// Expires returns the earliest time at which the cluster can pass the lock on without Release. Each renewal moves it.
func (l *Lease) Expires() time.Time { return time.Now().Add(l.ttl - l.age()) }

// Check returns a condition that holds only as long as the lease. It fences transactions.
func (l *Lease) Check() Check { return KeyHasVersion(l.key, l.token) }

// Release ends the context of the lease, and passes the lock to the next waiter. If ctx has already ended, as at a shutdown, Release still
// tries for Config.Attempt, or waits for a slow node that is ready. If the cluster does not answer in time, the client goes on trying
// until Close; after that, the key expires.
func (l *Lease) Release(ctx context.Context) error {
	l.cancel(context.Canceled)
	l.watching.Wait() // a simulation repeats only if the watch and the removal use Config.Random and the network in a fixed order

	var within time.Duration
	if ctx.Err() != nil {
		ctx, within = context.WithoutCancel(ctx), l.client.config.Attempt
	}
	err := l.remove(ctx, within)
	ranOutOfTime := errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled)
	if ranOutOfTime {
		l.removeLater(time.Duration(l.client.random.below(int64(waitMin))))
	}
	return outcomeIs(err, true) // without an idempotency key, retry does not keep track of lost replies
}

// join creates the key, and begins to renew it.
func (l *Lease) join(ctx context.Context) error {
	create := l.firstWrite()
	a, err := l.client.sendWrite(ctx, create)
	switch OutcomeOf(err) {
	case Failed:
		l.gone.Store(true)
	case Unknown:
		l.unsettled = create.key
	}
	if err != nil {
		return err
	}
	l.token, err = a.writtenVersion()
	if err != nil {
		return err
	}
	l.noteWritten(create.sentAt)
	go l.renew()
	return nil
}

// firstWrite creates the key. Its value has no token, so the version of this write is the token.
func (l *Lease) firstWrite() *call {
	return &call{
		method: http.MethodPut, path: keyPath(l.key), storeKey: l.key, query: url.Values{"ttl": {l.ttl.String()}},
		body: lockqueue.Encode(0, l.candidate), contentType: "application/json",
		conditions: []Condition{IfAbsent()}, header: http.Header{lockqueue.HeaderLock: {"true"}},
	}
}

// remove deletes the key for good. A plain DELETE could overtake an unsettled first write, whose key would then block the lock for its
// TTL. So the DELETE takes the idempotency key of that write. The cluster executes whichever of the two comes first, and always refuses
// the other. If it refuses the DELETE, the write is settled, and a plain DELETE follows. For `within`, see call.within.
func (l *Lease) remove(ctx context.Context, within time.Duration) error {
	if l.gone.Load() {
		return nil
	}
	// A hung node must leave time for the others.
	removal := &call{method: http.MethodDelete, path: keyPath(l.key), storeKey: l.key, key: l.unsettled, hurries: true, within: within}
	_, err := l.client.retry(ctx, removal)
	if hasCode(err, reused) || hasCode(err, forgotten) {
		removal.key = ""
		removal.since = 0 // a node refuses it without the key
		_, err = l.client.retry(ctx, removal)
	}
	if err == nil {
		l.gone.Store(true)
	}
	return err
}

// removeLater begins to remove the key after the given time. The time of a key stands still while the cluster is down, so a key that only
// expired would block the lock when the cluster is back.
func (l *Lease) removeLater(after time.Duration) {
	l.client.background.start(func(ctx context.Context) {
		select {
		case <-ctx.Done():
		case <-time.After(after):
			if !l.removing.Swap(true) {
				_ = l.remove(ctx, 0) // after a refusal, the key expires
			}
		}
	})
}

// age returns the time since the last successful write was sent. The monotonic clock may stand still while the machine sleeps (package
// time), so the wall clock counts too.
func (l *Lease) age() time.Duration {
	written := l.written.Load()
	return max(time.Since(*written), time.Since(written.Round(0)))
}

// trusted returns how much longer the key certainly exists. The last tenth of the TTL is for clocks that run at different rates, and for
// the holder to stop.
func (l *Lease) trusted() time.Duration { return l.ttl - l.ttl/10 - l.age() }

func (l *Lease) endIfLost() {
	if l.trusted() <= 0 || l.client.background.stopped() {
		l.cancel(ErrLeaseLost)
	}
}

// lost returns ErrLeaseLost if the lease has ended.
func (l *Lease) lost() error {
	if l.Context().Err() != nil {
		return ErrLeaseLost
	}
	return nil
}

// background owns the goroutines that outlive their calls.
type background struct {
	mu      sync.Mutex // orders start and stop
	ctx     context.Context
	cancel  context.CancelFunc
	running sync.WaitGroup
}

// start does nothing after stop.
func (b *background) start(work func(context.Context)) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.ctx.Err() == nil {
		b.running.Go(func() { work(b.ctx) })
	}
}

func (b *background) stop() {
	b.mu.Lock()
	b.cancel()
	b.mu.Unlock()
	b.running.Wait()
}

func (b *background) stopped() bool { return b.ctx.Err() != nil }
