package client

import (
	"context"
	"errors"
	"math/bits"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"raftlab/internal/sleep"
)

// A lease that is due joins a batch, which one request renews. The first lease of a batch sends it.

const (
	// batchLeasesMax is the number of operations that fit into a transaction.
	batchLeasesMax = 128
	// batchBytesMax keeps a batch below the size from which a request waits behind uploads, at a node and on its way to the leader.
	batchBytesMax = linkBytesPerSecond - len(`{"then":[]}`) - 1
	// renewalTurnsMax is the number of batches that may be under way.
	renewalTurnsMax = 64
	// fewLeases is the number of leases up to which a renewal waits for no others.
	fewLeases = 16
	// gatherShare is the part of its TTL for which the first lease of a batch waits for others: a tenth of the time between two renewals.
	gatherShare = 30
)

// renewals has the state that the leases of a client share.
type renewals struct {
	leases atomic.Int64 // that renew themselves
	// turns has an element for each batch that is under way. After an outage, all renewals are due together, and thousands of new
	// connections would keep a node from serving any of them.
	turns chan struct{}

	mu   sync.Mutex
	open [64]*batch // by the bit length of the TTL, so that a lease waits only for leases with a similar one
}

type batch struct {
	leases []*Lease // renewals.mu guards it while the batch is open
	bytes  int      // of their operations in the request
	done   chan struct{}
}

func (r *renewals) openFor(l *Lease) **batch { return &r.open[bits.Len64(uint64(l.ttl))] }

// join adds a lease to an open batch, and reports whether it is the first.
func (r *renewals) join(l *Lease) (b *batch, isFirst bool) {
	operation, _ := OpRenew(l.key).MarshalJSON() // a string can always be encoded
	bytes := len(operation) + len(",")

	r.mu.Lock()
	defer r.mu.Unlock()
	open := r.openFor(l)
	isFirst = *open == nil || len((*open).leases) == batchLeasesMax || (*open).bytes+bytes > batchBytesMax
	if isFirst {
		*open = &batch{done: make(chan struct{})}
	}

	b = *open
	b.leases = append(b.leases, l)
	b.bytes += bytes
	return b, isFirst
}

// seal admits no more leases to a batch, and returns those that have not ended.
func (r *renewals) seal(b *batch) []*Lease {
	r.mu.Lock()
	defer r.mu.Unlock()
	if open := r.openFor(b.leases[0]); *open == b {
		*open = nil
	}
	return slices.DeleteFunc(b.leases, func(l *Lease) bool { return l.lost() != nil })
}

// renew renews the key after each third of the TTL, until the lease ends. If the lease is lost, the holder has the rest of the TTL to stop.
//
// A renewal that waits for a slow node goes on, because a new one would be no faster. But its request may be lost, so the next one begins
// beside it.
func (l *Lease) renew() {
	l.client.renewals.leases.Add(1)
	defer l.client.renewals.leases.Add(-1)
	expiry := time.AfterFunc(l.trusted(), func() { l.cancel(ErrLeaseLost) })
	defer expiry.Stop()

	var running sync.WaitGroup
	for l.lost() == nil {
		if !sleep.For(l.ctx, max(l.ttl/3-l.age(), waitMin)) {
			break
		}
		if l.age() < l.ttl/3 { // an earlier renewal has succeeded meanwhile
			continue
		}

		overdue, ended := context.WithTimeout(l.ctx, l.ttl/3)
		running.Go(func() {
			defer ended()
			l.extendInBatch()
			expiry.Reset(l.trusted())
		})
		<-overdue.Done()
	}
	running.Wait()

	if context.Cause(l.ctx) == ErrLeaseLost && !l.gone.Load() {
		l.removeLater(l.ttl - l.age())
	}
}

// extendInBatch returns when the batch of the lease has its result. The first lease sends the batch even if it ends meanwhile.
func (l *Lease) extendInBatch() {
	c, r := l.client, &l.client.renewals
	b, isFirst := r.join(l)
	if !isFirst {
		<-b.done
		return
	}
	defer close(b.done)

	if r.leases.Load() > fewLeases {
		sleep.For(c.background.ctx, l.ttl/gatherShare)
	}
	r.turns <- struct{}{} // after Close, the other batches end at once
	endTurn := sync.OnceFunc(func() { <-r.turns })
	defer endTurn()

	leases := r.seal(b)
	if len(leases) == 1 {
		defer context.AfterFunc(leases[0].ctx, endTurn)() // a context of the caller can hold up the request
	}
	c.extend(leases)
}

// extend starts the TTLs of some leases anew, and records what the results say about their keys.
func (c *Client) extend(leases []*Lease) {
	switch len(leases) {
	case 0:
		return
	case 1:
		leases[0].extendAlone()
		return
	}

	var t Txn
	for _, l := range leases {
		t.Then = append(t.Then, OpRenew(l.key))
	}
	w, _, _ := t.call() // the cluster has accepted these keys
	w.within = leases[0].renewalTime()

	a, err := c.retry(c.background.ctx, w)
	if hasCode(err, "forbidden") { // the loss of the right to one lock must not end the others
		c.extend(leases[:len(leases)/2])
		c.extend(leases[len(leases)/2:])
	}
	if err != nil {
		return
	}

	renewed, _ := a.txnResult(t, false) // an invalid reply has no results
	for i, result := range renewed.Results {
		if result.Value.Version == leases[i].token {
			leases[i].noteWritten(w.sentAt)
		} else {
			leases[i].noteGone()
		}
	}
}

// extendAlone is extend for one lease, whose request has the values of its context, and ends with it.
func (l *Lease) extendAlone() {
	w := renewCall(l.key)
	w.conditions = []Condition{IfVersion(l.token)}
	w.within = l.renewalTime()

	_, err := l.client.retry(l.Context(), w)
	switch {
	case errors.Is(err, ErrCondition):
		l.noteGone()
	case err == nil:
		l.noteWritten(w.sentAt)
	}
}

// renewalTime is the limit for a renewal. It leaves time for other nodes if the first one is silent.
func (l *Lease) renewalTime() time.Duration { return l.ttl / 4 }

// noteGone ends a lease whose key was deleted or overwritten.
func (l *Lease) noteGone() {
	l.gone.Store(true)
	l.cancel(ErrLeaseLost)
}

// noteWritten never moves Lease.written back, although renewals can overtake each other.
func (l *Lease) noteWritten(sent time.Time) {
	for {
		last := l.written.Load()
		if last != nil && last.After(sent) || l.written.CompareAndSwap(last, &sent) {
			return
		}
	}
}
