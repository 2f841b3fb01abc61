package server

import (
	"context"
	"sync/atomic"
	"time"
)

// net/http notices that a client has gone by a second goroutine, which reads one byte from the connection during each request
// (connReader.backgroundRead in net/http/server.go, Go 1.27). Before the next request, the handler's goroutine must wake this reader and wait
// for its end. Most requests end within milliseconds, and need no such watch. A connection therefore ends this read at once, and looks for its
// client only if the request still runs after watchEvery. node/bench has the gain.
//
// The read returns no byte and no error, which io.Reader allows every read to do. If a release of net/http reads again, or with a larger buffer
// as for TLS, then net/http watches the client itself.

// watchEvery is the longest time for which a request goes on after its client has gone.
const watchEvery = 100 * time.Millisecond

// watch ends the context of a connection if the client closes it during a request.
type watch struct {
	cancel  context.CancelFunc
	timer   *time.Timer                 // nil if net/http watches the client
	timeout atomic.Pointer[lateTimeout] // of the running request; may be nil
	due     atomic.Bool                 // a request has arrived, and net/http has not begun its read yet
}

// watchClient returns the context for the requests of this connection.
func (c *connection) watchClient(ctx context.Context) context.Context {
	if !canPeek {
		return ctx
	}
	ctx, c.watch.cancel = context.WithCancel(ctx)
	c.watch.timer = time.AfterFunc(time.Hour, c.lookForClient)
	c.watch.timer.Stop()
	return ctx
}

func (c *connection) Read(b []byte) (int, error) {
	if len(b) == 1 && c.watch.timer != nil && c.watch.due.Swap(false) {
		c.watch.timer.Reset(watchEvery)
		return 0, nil
	}
	return c.readSocket(b)
}

func (c *connection) lookForClient() {
	if t := c.watch.timeout.Load(); t != nil {
		t.begin()
	}
	switch {
	case c.quiet.Load() != 0: // the request has ended
	case hasEnded(c.raw):
		c.watch.cancel()
	default:
		c.watch.timer.Reset(watchEvery)
	}
}
