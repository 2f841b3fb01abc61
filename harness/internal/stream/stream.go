// Package stream executes the function watch for the adapters that have streams.
package stream

import (
	"context"
	"time"

	"raftlab/harness/attempt"
	"raftlab/internal/history/calls"
	"raftlab/linearizability"
)

// Follow opens a stream of a feed, and passes its messages to `deliver` until the stream or ctx ends. It calls deliver for the first time,
// if need be without a message, when the node has accepted the stream.
type Follow func(ctx context.Context, feed string, from calls.Watching, deliver func(...calls.Message)) error

// buffered limits the messages that a Reader keeps, so that the node notices a slow reader.
const buffered = 256

// settle lets the goroutines of a stream do all that they can do now. The virtual clock advances only when they all wait, so a run doesn't
// depend on where Go preempts them. The odd duration avoids a tie with another timer.
func settle() { time.Sleep(9973 * time.Nanosecond) }

// Reader has the stream of one client at one node. The zero value has no stream. It is not safe for concurrent use.
type Reader struct {
	last     int64 // the operation that has last read the stream
	stop     context.CancelFunc
	messages chan calls.Message // closed when the stream has ended
	err      error              // why it has ended
}

// Watch executes an operation. A watch changes nothing, so its outcome is never unknown.
func (r *Reader) Watch(ctx context.Context, op linearizability.Operation, follow Follow) linearizability.Result {
	w, err := calls.Parse[calls.Watching](op.Value)
	if err != nil {
		return attempt.Failed("the input %.200s of watch is not valid: %v", op.Value, err)
	}
	if r.stop == nil || w.Continues != r.last {
		r.Close()
		select {
		case <-r.open(op.Key, w, follow):
		case <-ctx.Done():
			r.Close()
			return attempt.Failed("the node has not accepted the stream: %v", context.Cause(ctx))
		}
	}
	r.last = op.ID
	messages := []calls.Message{}
	ctx, cancel := context.WithTimeout(ctx, time.Duration(w.Wait)*time.Millisecond)
	defer cancel()
	select {
	case m, open := <-r.messages:
		if !open {
			r.Close()
			return attempt.Failed("the stream has ended: %v", r.err)
		}
		messages = append(messages, m)
		settle() // for the rest of a burst
	case <-ctx.Done():
	}
	for range len(r.messages) {
		messages = append(messages, <-r.messages)
	}
	return linearizability.Result{Outcome: linearizability.OK, Got: linearizability.Value(calls.Text(messages))}
}

// open starts a stream, and returns a channel that is closed when the stream is accepted or has ended.
func (r *Reader) open(feed string, from calls.Watching, follow Follow) <-chan struct{} {
	ctx, stop := context.WithCancel(context.Background()) // the stream outlives the operation
	opening, opened := context.WithCancel(ctx)
	messages := make(chan calls.Message, buffered)
	r.stop, r.messages = stop, messages
	go func() {
		defer opened()
		defer close(messages)
		r.err = follow(ctx, feed, from, func(received ...calls.Message) {
			opened()
			for _, m := range received {
				messages <- m
			}
		})
	}()
	return opening.Done()
}

// Close ends the stream, if there is one.
func (r *Reader) Close() {
	if r.stop == nil {
		return
	}
	r.stop()
	settle() // the connection closes before a full buffer reads on, because unread data makes it a reset
	for range r.messages {
	}
	r.stop = nil
}
