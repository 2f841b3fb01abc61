package client

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode/utf8"
)

// A lock is a queue. Each contender creates the key NAME/RANDOM with a TTL, and the version of this first write is its token. The contender
// with the lowest token holds the lock, and each other one watches the key before its own. node/API.md describes the same for curl.

// ErrLocked means that another contender holds the lock, or is next to get it. It is the error of TryLock. The error of Lock or Elect
// matches it too if the context has ended behind such a contender.
var ErrLocked = errors.New("client: the lock is taken")

// Lock waits until this client holds the lock, or the context ends. The context does not limit the Lease. Waiters get the lock in the order
// of their calls; one that cannot reach the cluster for its TTL queues again. If a holder dies, the lock is free after about the TTL. A TTL
// of less than a few seconds does not outlast an election in the cluster.
//
// Before Lock returns an error, it leaves the queue, which takes at most Config.Attempt. If that fails, the outcome is Unknown, and the
// client goes on trying until Close.
//
// The lock uses keys that begin with name and a slash, and have no further slash. It ignores other keys there, unless they look like its
// own: they have a TTL, and their value is a JSON object with a version in the field "token".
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
	queue, err := c.queue(ctx, name)
	switch {
	case err != nil:
		return "", 0, err
	case len(queue) == 0:
		return "", 0, &Error{Message: fmt.Sprintf("%q has no candidate", name), cause: ErrNotFound}
	}
	return queue[0].candidate, queue[0].token, nil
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
		return nil, &Error{Message: fmt.Sprintf("a lock needs a name and a TTL above 0, but has %q and %v", b.name, b.ttl)}
	case !utf8.ValidString(b.candidate):
		return nil, &Error{Message: fmt.Sprintf("the candidate %q is not valid UTF-8", b.candidate)}
	}
	if !b.waits { // a refusal needs no write, and so stands in the way of no other contender
		queue, err := c.queue(ctx, b.name)
		if err != nil {
			return nil, err
		}
		if len(queue) > 0 {
			return nil, b.refusal(nil, queue[0])
		}
	}
	left := true
	for {
		l := newLease(ctx, c, b)
		err := l.acquire(ctx)
		if err == nil {
			l.watchKey()
			return l, nil
		}
		lost := l.ctx.Err() != nil || errors.Is(err, ErrLeaseLost) || hasCode(err, forgotten)
		leaving, cancel := context.WithTimeout(context.WithoutCancel(ctx), c.config.Attempt)
		left = l.Release(leaving) == nil && left
		cancel()
		switch {
		case !lost:
			return nil, outcomeIs(err, !left)
		case ctx.Err() != nil:
			return nil, gaveUp(ctx, nil, ErrLeaseLost, !left)
		}
	}
}

// refusal returns the error of a contender that is not the first. `ended` is the error of its context, or nil if it does not wait.
func (b bid) refusal(ended error, holder contender) error {
	e := &Error{locked: true, cause: ended, Message: fmt.Sprintf("the lock %q is taken; its holder has the token %d", b.name, holder.token)}
	if ended != nil {
		e.Message = fmt.Sprintf("%v while waiting for the lock %q, whose last known holder has the token %d", ended, b.name, holder.token)
	}
	if holder.candidate != "" {
		e.Message += fmt.Sprintf(" and is %q", holder.candidate)
	}
	return e
}

// contender is a key in the queue of a lock.
type contender struct {
	key       string
	token     Version // 0 in the first write, whose version is the token
	candidate string
	first     bool // the contender has seen that all earlier ones are gone; false proves nothing
}

// encode gives each value of a contender the same length, because a full disk or memory refuses a renewal that grows.
func (c contender) encode() []byte {
	value, _ := json.Marshal(c.candidate) // a string never fails
	return fmt.Appendf(nil, `{"token":%20d,"value":%s,"first":%5t}`, c.token, value, c.first)
}

// contenderOf returns false for a key that Lock cannot have written. Such a key might never go, or claim a place that it never had.
func contenderOf(key string, v Value) (contender, bool) {
	var stored struct {
		Token *Version
		Value any // a contender from another program must not be overlooked for the type of these two
		First any
	}
	if json.Unmarshal(v.Data, &stored) != nil || stored.Token == nil || *stored.Token > v.Version || v.TTL == 0 {
		return contender{}, false
	}

	candidate, _ := stored.Value.(string)
	return contender{key, cmp.Or(*stored.Token, v.Version), candidate, stored.First == true}, true
}

// queue returns the contenders, the holder first. It may need several pages. A page misses only keys that come or go meanwhile, and a new
// key has a higher token than the caller.
func (c *Client) queue(ctx context.Context, name string) (queue []contender, err error) {
	for after, more := "", true; more; {
		var page []Entry
		page, more, err = c.ListValues(ctx, name+"/", after, 1000)
		if err != nil {
			return nil, err
		}
		for _, e := range page {
			after = e.Key
			if strings.Contains(strings.TrimPrefix(e.Key, name+"/"), "/") {
				continue // of another lock
			}
			next, ok := contenderOf(e.Key, e.Value)
			if ok {
				queue = append(queue, next)
			}
		}
	}
	slices.SortStableFunc(queue, func(a, b contender) int { return cmp.Compare(a.token, b.token) })
	return queue, nil
}

// queueLong is the length from which a list of the queue costs more than a write. In such a queue, a new holder writes that it is the
// first. When its key goes, the next contender then knows without a list that it is the first.
const queueLong = 32

// acquire joins the queue, and waits until no contender is before this one.
func (l *Lease) acquire(caller context.Context) error {
	err := l.join(caller)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(caller)
	defer cancel()
	defer context.AfterFunc(l.ctx, cancel)()
	for {
		queue, err := l.client.queue(ctx, l.name)
		if err != nil {
			return err
		}
		place := slices.IndexFunc(queue, func(c contender) bool { return c.key == l.key })
		first := place == 0
		switch {
		case place < 0:
			return ErrLeaseLost
		case !first && !l.waits:
			return l.refusal(nil, queue[0])
		case !first:
			first, err = l.client.awaitDelete(ctx, queue[place-1].key)
		}
		switch {
		case err != nil && ctx.Err() != nil:
			return l.refusal(ctx.Err(), queue[0])
		case err != nil:
			return err
		case first && len(queue) >= queueLong:
			l.first.Store(true)
			return cmp.Or(l.rewrite(ctx), l.lost()) // the write also proves that this key still exists
		case place == 0:
			return l.lost() // this process may have been suspended after the list
		}
	}
}

// awaitDelete returns when the key of a contender is gone, and reports whether this contender was certainly the first. A key that was
// overwritten with other data counts as gone, because it is no longer in the queue.
//
// It reads the key as long as it gets no watch. Later waiters may have all watches of the nodes, and keep them until this one is done.
func (c *Client) awaitDelete(ctx context.Context, key string) (first bool, err error) {
	// The watch begins at the node that has just served the list. Any other node might hang.
	for event, err := range c.watch(ctx, WatchOptions{Key: key}, int(c.next.Load())) {
		if err != nil {
			return false, err
		}
		if event.Down != nil {
			_, err := c.Get(ctx, key)
			if errors.Is(err, ErrNotFound) {
				return false, nil
			}
		}
		if event.Reset && len(event.Changes) == 0 {
			return false, nil
		}
		for _, change := range event.Changes {
			now, contends := contenderOf(key, change.Value)
			if change.Deleted || !contends {
				return first, nil
			}
			first = now.first
		}
	}
	return false, nil
}
