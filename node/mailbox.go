package node

import (
	"context"
	"sync"
)

// mailbox passes input from any goroutine to the goroutine that owns the mailbox. The owner waits for wake, and then takes all
// input at once.
type mailbox[T any] struct {
	mu     sync.Mutex
	input  T
	closed bool
	wake   chan struct{} // capacity 1
}

func newMailbox[T any]() mailbox[T] { return mailbox[T]{wake: make(chan struct{}, 1)} }

// put calls `add` to change the waiting input, and then wakes the owner. If the mailbox is closed, put returns false.
func (m *mailbox[T]) put(add func(*T)) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.closed {
		return false
	}
	add(&m.input)
	wakeUp(m.wake)
	return true
}

// take returns the waiting input and empties the mailbox.
func (m *mailbox[T]) take() (input T, closed bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	input, m.input = m.input, input
	return input, m.closed
}

func (m *mailbox[T]) close() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.closed = true
	wakeUp(m.wake)
}

// wakeUp sends to a channel of capacity one, unless it is full.
func wakeUp(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// An answer carries one result from Node.run to a waiting goroutine.
type answer[T any] struct {
	value T
	err   error
	ready chan struct{}
}

func newAnswer[T any]() *answer[T] { return &answer[T]{ready: make(chan struct{})} }

func (a *answer[T]) give(value T, err error) {
	a.value, a.err = value, err
	close(a.ready)
}

// take waits for the result. If ctx ends first, take returns timeoutErr, or ctx.Err() if timeoutErr is nil.
func (a *answer[T]) take(ctx context.Context, timeoutErr error) (T, error) {
	select {
	case <-a.ready:
		return a.value, a.err
	case <-ctx.Done():
		var none T
		if timeoutErr == nil {
			timeoutErr = ctx.Err()
		}
		return none, timeoutErr
	}
}
