package proxy

import (
	"context"
	"sync"
)

const (
	// queueBytes limits a queue in bytes, as the kernel limits the send buffer of a socket. A limit in chunks would let a delayed
	// link carry only so many small messages in each delay.
	queueBytes = 2 << 20
	chunkCost  = 128 // bytes that the queue counts for each chunk, besides its data
)

// queue holds the data of one direction of a connection. When it is full, the sender blocks. One goroutine adds, and one takes.
type queue struct {
	added, taken chan struct{} // each wakes the other goroutine

	mu     sync.Mutex
	chunks []chunk
	bytes  int
	closed bool
}

func newQueue() *queue { return &queue{added: make(chan struct{}, 1), taken: make(chan struct{}, 1)} }

func wake(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// add appends a chunk, and waits until there is room for the next one.
func (q *queue) add(ctx context.Context, c chunk) error {
	q.mu.Lock()
	q.chunks = append(q.chunks, c)
	q.bytes += len(c.bytes) + chunkCost
	q.mu.Unlock()
	wake(q.added)

	for q.full() {
		select {
		case <-q.taken:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

func (q *queue) full() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.bytes >= queueBytes
}

func (q *queue) close() {
	q.mu.Lock()
	q.closed = true
	q.mu.Unlock()
	wake(q.added)
}

// all takes the chunks in order, until the queue is closed and empty.
func (q *queue) all(yield func(chunk) bool) {
	for closed := false; !closed; {
		<-q.added
		q.mu.Lock()
		chunks := q.chunks
		q.chunks, closed = nil, q.closed
		q.mu.Unlock()
		for i, c := range chunks {
			chunks[i] = chunk{}
			q.mu.Lock()
			q.bytes -= len(c.bytes) + chunkCost
			q.mu.Unlock()
			wake(q.taken)
			if !yield(c) {
				return
			}
		}
	}
}
