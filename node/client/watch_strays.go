package client

import (
	"context"
	"net/http"
	"slices"
	"time"

	"raftlab/internal/sleep"
	"raftlab/node/internal/sharedwatch"
)

// A watch with a connection of its own ends at its node when the connection closes. In a shared stream, a DELETE must end it, and a load
// balancer may give that request to any node. So the client repeats the request until the node of the stream has answered it. If that
// fails, as behind a proxy that passes only GET, the client closes the stream, and its other watches resume in a new one.

const (
	// A request ends at most endedMax watches, which have left within endDelay.
	endedMax = 256
	endDelay = 10*time.Millisecond + 53
	// The client closes a stream after endTriesMax requests have missed its node, or after endPatience.
	endTriesMax = 64
	endPatience = 3 * time.Second
)

// stray is a watch that a node still sends, although it has no member.
type stray struct {
	number uint64
	from   *inflow

	tries    int
	firstTry time.Time
}

// noteStray soon tells the node of a stream to end a watch. The caller must hold the lock.
func (s *share) noteStray(from *inflow, number uint64) {
	if from.closed != nil || from.strays[number] {
		return
	}
	from.strays[number] = true
	s.strays = append(s.strays, &stray{number: number, from: from})

	if !s.ending {
		s.ending = true
		go s.endStrays()
	}
}

// endStrays sends one request at a time, so that a round robin leads to each node.
func (s *share) endStrays() {
	for sleep.For(s.ctx, endDelay) {
		strays := s.nextStrays()
		if len(strays) == 0 {
			return
		}

		var numbers []uint64
		for _, w := range strays {
			numbers = append(numbers, w.number)
		}
		header := http.Header{sharedwatch.Header: {sharedwatch.FormatHeader(s.name, numbers...)}}
		w := &call{method: http.MethodDelete, path: "/v1/watch", header: header}
		ctx, cancel := context.WithTimeout(s.ctx, endPatience)
		a, _, _ := s.client.attempt(ctx, s.node, w, attemptMax) // an error counts as a miss
		cancel()
		s.settleStrays(strays, a)
	}
}

// nextStrays returns the watches for the next request. If there are none, endStrays must return.
func (s *share) nextStrays() []*stray {
	s.client.shares.mu.Lock()
	defer s.client.shares.mu.Unlock()
	s.strays = slices.DeleteFunc(s.strays, func(w *stray) bool { return w.from.closed != nil || !w.from.strays[w.number] })
	s.ending = len(s.strays) > 0

	next := slices.Clone(s.strays[:min(len(s.strays), endedMax)])
	for _, w := range next {
		if w.tries == 0 {
			w.firstTry = time.Now()
		}
		w.tries++
	}
	return next
}

// settleStrays draws the conclusions from a request for the first strays. Its answer is nil if there was none.
func (s *share) settleStrays(asked []*stray, a *answer) {
	isDone := a != nil && a.status == http.StatusNoContent
	isRefused := a != nil && a.isFinal(a.err())

	s.client.shares.mu.Lock()
	defer s.client.shares.mu.Unlock()
	var missed []*stray
	for _, w := range asked {
		switch {
		case isDone && a.servedBy() == w.from.servedBy, !w.from.strays[w.number]:
		case isRefused, w.tries >= endTriesMax, time.Since(w.firstTry) >= endPatience:
			s.closeInflow(w.from, errMoved)
		default:
			missed = append(missed, w)
		}
	}
	s.strays = slices.Replace(s.strays, 0, len(asked), missed...)
}
