package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"raftlab/internal/sleep"
	"raftlab/node/internal/lockqueue"
)

// A lock is a queue of keys; see package lockqueue.

// ErrLocked means that another contender holds the lock, or is next to get it. It is the error of TryLock. The error of Lock or Elect
// matches it too if the context has ended behind such a contender.
var ErrLocked = errors.New("client: the lock is held")

// Lock waits until this client holds the lock, or the context ends. The context does not limit the Lease. Waiters get the lock in the order
// of their calls; one that cannot reach the cluster for its TTL queues again. If a holder dies, the lock is free after about the TTL. A TTL
// of less than a few seconds does not outlast an election in the cluster.
//
// Before Lock returns an error, it leaves the queue, which takes as long as a Release at a shutdown. If that fails, the outcome is Unknown,
// and the client goes on trying until Close.
//
// The lock uses keys that begin with name and a slash, and have no further slash. It ignores all keys there that were not written as
// contenders, whatever their values.
func (c *Client) Lock(ctx context.Context, name string, ttl time.Duration) (*Lease, error) {
	return c.contend(ctx, bid{name: name, ttl: ttl, waits: true})
}

// TryLock is Lock, but returns ErrLocked instead of waiting for another contender.
func (c *Client) TryLock(ctx context.Context, name string, ttl time.Duration) (*Lease, error) {
	return c.contend(ctx, bid{name: name, ttl: ttl})
}

// Elect is Lock with a text that others can read with Leader, such as the address of this candidate.
func (c *Client) Elect(ctx context.Context, name, candidate string, ttl time.Duration) (*Lease, error) {
	return c.contend(ctx, bid{name: name, candidate: candidate, ttl: ttl, waits: true})
}

// TryElect is Elect, but returns ErrLocked instead of waiting for another contender.
func (c *Client) TryElect(ctx context.Context, name, candidate string, ttl time.Duration) (*Lease, error) {
	return c.contend(ctx, bid{name: name, candidate: candidate, ttl: ttl})
}

// Leader returns the candidate that holds an election or a lock now, and its token. Without a candidate, the error is ErrNotFound. To
// follow an election, call Leader at each event of a Watch of name and a slash.
func (c *Client) Leader(ctx context.Context, name string) (candidate string, token Version, err error) {
	queue, _, err := c.queue(ctx, name, lockqueue.OnlyHolder)
	switch {
	case err != nil:
		return "", 0, err
	case len(queue) == 0:
		return "", 0, &Error{Message: fmt.Sprintf("%q has no candidate", name), cause: ErrNotFound}
	}
	return lockqueue.Candidate(queue[0].value), queue[0].token, nil
}

// bid is what a caller asks of a lock.
type bid struct {
	name, candidate string
	ttl             time.Duration
	waits           bool
}

// contend queues until it holds the lock. Each place in the queue that does not lead there is given up.
func (c *Client) contend(ctx context.Context, b bid) (*Lease, error) {
	switch {
	case b.name == "" || b.ttl <= 0:
		return nil, &Error{Message: fmt.Sprintf("a lock requires a name and a positive TTL, got %q and %v", b.name, b.ttl)}
	case !utf8.ValidString(b.candidate):
		return nil, &Error{Message: fmt.Sprintf("the candidate %q is not valid UTF-8", b.candidate)}
	}
	if !b.waits { // a refusal needs no write, and so stands in the way of no other contender
		queue, _, err := c.queue(ctx, b.name, lockqueue.OnlyHolder)
		if err != nil {
			return nil, err
		}
		if len(queue) > 0 {
			return nil, b.refusal(nil, queue[0])
		}
	}
	left := true
	for !c.background.stopped() {
		l := newLease(ctx, c, b)
		err := l.acquire(ctx)
		if err == nil {
			l.watchKey()
			return l, nil
		}
		lost := l.ctx.Err() != nil || errors.Is(err, ErrLeaseLost) || hasCode(err, forgotten)
		l.cancel(context.Canceled)
		left = l.Release(l.ctx) == nil && left // an ended context limits the time
		switch {
		case !lost:
			return nil, outcomeIs(err, !left)
		case ctx.Err() != nil:
			return nil, gaveUp(ctx, nil, ErrLeaseLost, !left)
		}
	}
	return nil, &Error{Unknown: !left, Message: fmt.Sprintf("the client is closed, so it cannot hold the lock %q", b.name)}
}

// refusal returns the error of a contender that is not the first. `ended` is the error of its context, or nil if it does not wait.
func (b bid) refusal(ended error, holder contender) error {
	e := &Error{locked: true, cause: ended, Message: fmt.Sprintf("the lock %q is held; its holder has token %d", b.name, holder.token)}
	if ended != nil {
		e.Message = fmt.Sprintf("%v while waiting for the lock %q, whose last known holder has token %d", ended, b.name, holder.token)
	}
	candidate := lockqueue.Candidate(holder.value)
	if candidate != "" {
		e.Message += fmt.Sprintf(" and is %q", candidate)
	}
	return e
}

// contender is a key in the queue of a lock.
type contender struct {
	key     string
	token   Version
	version Version
	value   []byte
}

// tokenOf returns the token of a contender.
func tokenOf(v Value) Version { return Version(lockqueue.Token(v.Data, uint64(v.Version), v.TTL)) }

// queue returns contenders in their order: at least the holder, the contender NAME/OWN, and the one before it. For `ahead`, see page.ahead.
//
// If a proxy removes the header, the node sends all keys, perhaps in several pages. A page misses only keys that come or go meanwhile,
// and a new key has a higher token than the caller.
func (c *Client) queue(ctx context.Context, name, own string) (queue []contender, ahead int, err error) {
	var p page
	for more := true; more; more = p.next != "" {
		w := listCall(ListOptions{Prefix: name + "/", After: p.next})
		w.header.Set(lockqueue.HeaderContender, own)
		p, err = c.readPage(ctx, w)
		if err != nil {
			return nil, 0, err
		}

		for _, e := range p.entries {
			ofOtherLock := strings.Contains(strings.TrimPrefix(e.Key, name+"/"), "/")
			if e.IsLock && !ofOtherLock {
				queue = append(queue, contender{key: e.Key, token: tokenOf(e.Value), version: e.Value.Version, value: e.Value.Data})
			}
		}
	}

	slices.SortStableFunc(queue, func(a, b contender) int { return cmp.Compare(a.token, b.token) })
	return queue, p.ahead, nil
}

// acquire joins the queue, and waits until no contender is before this one.
func (l *Lease) acquire(caller context.Context) error {
	ctx, cancel := context.WithCancel(caller)
	defer cancel()
	defer context.AfterFunc(l.ctx, cancel)()

	err := l.join(ctx)
	if err != nil {
		return err
	}

	for {
		queue, ahead, err := l.client.queue(ctx, l.name, strings.TrimPrefix(l.key, l.name+"/"))
		if err != nil {
			return err
		}

		place := slices.IndexFunc(queue, func(c contender) bool { return c.key == l.key })
		switch {
		case place < 0:
			return ErrLeaseLost
		case place == 0:
			return l.lost() // this process may have been suspended after the list
		case !l.waits:
			return l.refusal(nil, queue[0])
		}

		err = l.client.awaitMove(ctx, queue[place-1], ahead)
		switch {
		case err != nil && ctx.Err() != nil:
			return l.refusal(ctx.Err(), queue[0])
		case err != nil:
			return err
		}
	}
}

// A waiter that gets no watch rests for each contender ahead of it, so that a long queue does not flood the nodes.
const (
	restPerContender = 10 * time.Millisecond
	restMax          = 10 * time.Second
)

// awaitMove returns when the queue may have moved: the key before the caller's is gone or overwritten, or the caller has rested.
//
// Near the front, it reads the key as long as it gets no watch. Later waiters may have all watches, and keep them until this one is done.
func (c *Client) awaitMove(ctx context.Context, before contender, ahead int) error {
	rest := min(time.Duration(ahead)*restPerContender, restMax)

	// The watch begins at the node that has just served the list. Any other node might hang.
	refusals := 0
	for event, err := range c.watch(ctx, WatchOptions{Key: before.key}, int(c.next.Load()), false) {
		if isCrowded(event.Down) {
			refusals++
		}

		switch {
		case err != nil, hasMoved(event, before.version):
			return err
		case refusals >= len(c.nodes) && rest > waitMax:
			sleep.For(ctx, rest-time.Duration(c.random.below(int64(rest/2))))
			return ctx.Err()
		case event.Down != nil:
			v, err := c.Get(ctx, before.key)
			if errors.Is(err, ErrNotFound) || err == nil && v.Version != before.version {
				return nil
			}
		}
	}
	return nil
}

// hasMoved reports whether an event shows that the watched contender is gone, or no longer has the given version.
func hasMoved(event Event, version Version) bool {
	missing := event.Reset && len(event.Changes) == 0
	return missing || slices.ContainsFunc(event.Changes, func(c Change) bool { return c.Value.Version != version })
}
