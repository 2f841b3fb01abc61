package client

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"time"
	"unicode/utf8"
)

// A lock is a queue. Each contender creates the key NAME/RANDOM with a TTL, and the version of this first write is its token. The contender
// with the lowest token holds the lock, and each other one watches the key before its own. node/API.md describes the same for curl.

// ErrLeaseLost is the cause with which the context of a Lease ends if it could not be renewed in time, or its key was deleted.
var ErrLeaseLost = errors.New("client: the lease was lost")

// Lease is a held lock or a won election. It renews itself until Release. A Lease is safe for concurrent use.
type Lease struct {
	client  *Client
	key     string
	token   Version
	ctx     context.Context
	cancel  context.CancelCauseFunc
	written atomic.Pointer[time.Time] // when the last successful write was sent
}

// Token returns the fencing token. It stays the same over renewals, and every later holder has a higher one. A process can be suspended at
// any time, so a resource outside the cluster must refuse a token that is lower than one it has seen.
func (l *Lease) Token() Version { return l.token }

// Context ends at Release, or a tenth of the TTL before the lease can expire. If another client deletes the key, it ends at the next renewal.
func (l *Lease) Context() context.Context { return l.ctx }

// Check returns a condition that holds only as long as the lease. It fences transactions.
func (l *Lease) Check() Check { return KeyExists(l.key) }

// Release ends the context, and passes the lock to the next waiter. After an error, this happens at the latest when the TTL is over.
func (l *Lease) Release(ctx context.Context) error {
	l.cancel(context.Canceled)
	_, err := l.client.retry(ctx, &call{method: http.MethodDelete, path: keyPath(l.key)})
	if e := (*Error)(nil); errors.As(err, &e) {
		e.Unknown = true // without an idempotency key, retry does not keep track of lost replies
	}
	return err
}

// Lock waits until this client holds the lock, or the context ends. The context does not limit the Lease. Waiters get the lock in the order
// of their calls; one that cannot reach the cluster for its TTL queues again. If a holder dies, the lock is free after about the TTL. A TTL
// of less than a few seconds does not outlast an election in the cluster.
//
// The lock uses the keys that begin with name and a slash, and have no further slash.
func (c *Client) Lock(ctx context.Context, name string, ttl time.Duration) (*Lease, error) {
	return c.Elect(ctx, name, "", ttl)
}

// Elect is Lock with a text that others can read with Leader, such as the address of this candidate.
func (c *Client) Elect(ctx context.Context, name, candidate string, ttl time.Duration) (*Lease, error) {
	switch {
	case name == "" || ttl <= 0:
		return nil, &Error{Message: fmt.Sprintf("a lock needs a name and a TTL above 0, but has %q and %v", name, ttl)}
	case !utf8.ValidString(candidate):
		return nil, &Error{Message: fmt.Sprintf("the candidate %q is not valid UTF-8", candidate)}
	}
	for {
		l := &Lease{client: c, key: name + "/" + rand.Text()}
		l.ctx, l.cancel = context.WithCancelCause(context.WithoutCancel(ctx))
		err := l.acquire(ctx, name, candidate, ttl)
		if err == nil {
			return l, nil
		}
		lost := l.ctx.Err() != nil || errors.Is(err, ErrLeaseLost)
		if l.token != 0 || OutcomeOf(err) == Unknown {
			leaving, cancel := context.WithTimeout(context.WithoutCancel(ctx), c.config.Attempt)
			_ = l.Release(leaving) // otherwise the key expires
			cancel()
		}
		l.cancel(err)
		switch {
		case !lost:
			return nil, err
		case ctx.Err() != nil:
			return nil, gaveUp(ctx, nil, ErrLeaseLost, false)
		}
	}
}

// Leader returns the candidate that holds an election or a lock now, and its token. Without a candidate, the error is ErrNotFound. To
// follow an election, call Leader at each event of a Watch of name and a slash.
func (c *Client) Leader(ctx context.Context, name string) (candidate string, token Version, err error) {
	queue, err := c.queue(ctx, name)
	switch {
	case err != nil:
		return "", 0, err
	case len(queue) == 0:
		return "", 0, &Error{Message: fmt.Sprintf("%q has no candidate", name), cause: ErrNotFound}
	}
	return queue[0].Value, queue[0].Token, nil
}

// contender is a key in the queue of a lock.
type contender struct {
	key   string
	Token Version `json:"token"` // 0 in the first write, whose version is the token
	Value string  `json:"value"`
}

// encode gives each token the same length, because a full disk or memory refuses a renewal that grows.
func (c contender) encode() []byte {
	value, _ := json.Marshal(c.Value) // a string never fails
	return fmt.Appendf(nil, `{"token":%20d,"value":%s}`, c.Token, value)
}

// queue returns the contenders, the holder first. It may need several pages. A page misses only keys that come or go meanwhile, and a new
// key has a higher token than the caller.
func (c *Client) queue(ctx context.Context, name string) (queue []contender, err error) {
	for after, more := "", true; more; {
		var page []Entry
		if page, more, err = c.ListValues(ctx, name+"/", after, 1000); err != nil {
			return nil, err
		}
		for _, e := range page {
			if after = e.Key; strings.Contains(e.Key[len(name)+1:], "/") {
				continue // of another lock
			}
			next := contender{key: e.Key}
			if err := json.Unmarshal(e.Value.Data, &next); err != nil {
				return nil, &Error{Message: fmt.Sprintf("the key %q is no contender for the lock %q; delete it, or choose another name", e.Key, name), cause: err}
			}
			next.Token = cmp.Or(next.Token, e.Value.Version)
			queue = append(queue, next)
		}
	}
	slices.SortStableFunc(queue, func(a, b contender) int { return cmp.Compare(a.Token, b.Token) })
	return queue, nil
}

// acquire joins the queue, and waits until no contender is before this one.
func (l *Lease) acquire(ctx context.Context, name, candidate string, ttl time.Duration) (err error) {
	sent := time.Now()
	first := Value{Data: contender{Value: candidate}.encode(), ContentType: "application/json", TTL: ttl}
	if l.token, err = l.client.Put(ctx, l.key, first, IfAbsent()); err != nil {
		return err
	}
	l.written.Store(&sent)
	go l.renew(contender{Token: l.token, Value: candidate}.encode(), ttl, sent)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(l.ctx, cancel)()
	for {
		queue, err := l.client.queue(ctx, name)
		if err != nil {
			return err
		}
		place := slices.IndexFunc(queue, func(c contender) bool { return c.key == l.key })
		if place > 0 {
			if err := l.client.awaitDelete(ctx, queue[place-1].key); err != nil {
				if e := (*Error)(nil); ctx.Err() != nil && errors.As(err, &e) && e.Status == 0 {
					e.Message = fmt.Sprintf("%v while waiting for the lock %q, whose last known holder has the token %d", ctx.Err(), name, queue[0].Token)
				}
				return err
			}
			continue
		}
		// The timer in renew may not have fired yet if this process was suspended after the list.
		if place < 0 || time.Since(*l.written.Load()) >= trusted(ttl) || l.ctx.Err() != nil {
			return ErrLeaseLost
		}
		return nil
	}
}

// awaitDelete reads the key as long as it gets no watch. Later waiters may have all watches of the nodes, and keep them until this one is done.
func (c *Client) awaitDelete(ctx context.Context, key string) error {
	gone := func() bool {
		_, err := c.Get(ctx, key)
		return errors.Is(err, ErrNotFound)
	}
	for event, err := range c.watch(ctx, "key", key, gone) {
		if err != nil || len(event.Changes) == 0 || event.Changes[0].Deleted {
			return err
		}
	}
	return nil
}

// trusted is how long a key certainly exists after its write was sent. The rest is for clocks that run at different rates, and for the
// holder to stop.
func trusted(ttl time.Duration) time.Duration { return ttl - ttl/10 }

// renew renews the key after each third of the TTL, until the lease ends.
func (l *Lease) renew(value []byte, ttl time.Duration, created time.Time) {
	expiry := time.AfterFunc(trusted(ttl)-time.Since(created), func() { l.cancel(ErrLeaseLost) })
	defer expiry.Stop()
	// A renewal needs no idempotency key: a repetition does no harm, and If-Match keeps it from bringing back a deleted key.
	renewal := &call{
		method: http.MethodPut, path: keyPath(l.key), query: url.Values{"ttl": {ttl.String()}}, body: value, contentType: "application/json",
		conditions: []Condition{{"If-Match", "*"}},
	}
	for wait := ttl/3 - time.Since(created); ; {
		select {
		case <-l.ctx.Done():
			return
		case <-time.After(wait):
		}
		sent := time.Now()
		ctx, cancel := context.WithTimeout(l.ctx, ttl/4) // leaves time for other nodes if this one is silent
		_, err := l.client.retry(ctx, renewal)
		cancel()
		switch wait = waitMin; {
		case errors.Is(err, ErrCondition):
			l.cancel(ErrLeaseLost)
		case err == nil:
			expiry.Reset(trusted(ttl) - time.Since(sent))
			l.written.Store(&sent)
			wait = ttl/3 - time.Since(sent)
		}
	}
}
