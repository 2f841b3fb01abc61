package client

import (
	"context"
	"net/http"
	"time"

	"raftlab/internal/sleep"
)

// A holder watches its own key, so that it learns at once of a removal by another client. Without the watch, it learns of it at its next
// renewal. The watch therefore gives way: a client has only a few, a node admits them only while it has much room, and retries are rare.

const (
	// holderWatchesMax limits the holders of one client that watch their keys.
	holderWatchesMax = 32
	// watchDelay is the longest time before a holder begins to watch its key. A short turn then needs no watch.
	watchDelay = 100 * time.Millisecond
	// watchBackoffMax is the largest multiple of the first delay that lies between two attempts to watch.
	watchBackoffMax = time.Minute / watchDelay
)

// watchKey begins to watch the key of a holder, until the lease ends.
func (l *Lease) watchKey() {
	ctx, cancel := context.WithCancel(l.client.background.ctx)
	context.AfterFunc(l.ctx, cancel)

	delay := watchDelay - time.Duration(l.client.random.below(int64(watchDelay/2)))
	l.watching.Go(func() { l.endIfRemoved(ctx, delay) })
}

// endIfRemoved ends the lease when another client removes or overwrites its key.
func (l *Lease) endIfRemoved(ctx context.Context, delay time.Duration) {
	c := l.client
	select {
	case c.holderWatches <- struct{}{}:
		defer func() { <-c.holderWatches }()
	case <-ctx.Done():
		return
	}

	for wait := delay; sleep.For(ctx, wait); wait = min(2*wait, watchBackoffMax*delay) {
		for event, err := range c.watch(ctx, WatchOptions{Key: l.key}, int(c.next.Load()), true) {
			if err != nil || isCrowded(event.Down) {
				sleep.For(ctx, l.ttl) // so that thousands of refused holders send fewer watches than renewals
				wait = watchBackoffMax * delay
				break
			}
			if event.Down != nil {
				break
			}
			if hasMoved(event, l.token) {
				l.cancel(ErrLeaseLost)
				return
			}
			wait = delay
		}
	}
}

// isCrowded reports whether a watch was refused for lack of room.
func isCrowded(down error) bool {
	e, ok := down.(*Error)
	return ok && (e.Status == http.StatusTooManyRequests || e.Code == "too_many_connections")
}
