package server

import (
	"context"
	"io"
	"net/http"
	"strings"
	"sync"
	"time"

	"raftlab/node"
	changes "raftlab/node/internal/watch"
)

const (
	watchPath = "/v1/watch"

	progressDefault = 5 * time.Second
	progressMin     = 100 * time.Millisecond
	// drainPatience is how long a watcher may read nothing during a shutdown.
	drainPatience = time.Second
)

// watchBuffers has the buffers of the streams that are writing. An idle stream has none.
var watchBuffers = sync.Pool{New: func() any { return new([changes.BufferBytes]byte) }}

// watchKeys serves GET /v1/watch.
func (k *keyHandler) watchKeys(x *exchange) *failure {
	if !k.admit(x) {
		return nil
	}
	defer k.release(x)
	p, request, f := parseWatch(x.r)
	if f != nil {
		return f
	}
	defer k.waiting.Add(-1)
	if k.waiting.Add(1) > k.waitingMax {
		return turnAway(x, "this node has too many watches; ask another node, or raise its limit of open files (ulimit -n) or of memory")
	}
	ctx, cancel := k.deadline(x, p)
	_, err := k.node.ReadIndex(ctx)
	if cancel(); err != nil {
		return readFailed(err)
	}
	k.inFlight.Add(-1)
	defer k.inFlight.Add(1)
	ready := make(chan struct{}, 1)
	request.Cluster, request.Wake = k.node.Status().Cluster, func() {
		select {
		case ready <- struct{}{}:
		default:
		}
	}
	w := k.hub.Watch(request)
	defer w.Close()
	if k.draining.Load() { // Drain may have ended the other watchers before this one was open
		return refusal(node.ErrStopped)
	}
	h := x.Header()
	if h.Set("Content-Type", "application/x-ndjson"); request.Events {
		h.Set("Content-Type", "text/event-stream")
	}
	h.Set("X-Accel-Buffering", "no") // nginx would collect the lines (proxy_buffering)
	h.Set("Connection", "close")     // see watch.stream
	if conn, ok := x.r.Context().Value(connectionKey{}).(*connection); ok {
		conn.watch.stream.Store(true)
		limitUnsent(conn.raw, largeValue)
	}
	k.streamChanges(x, w, ready, p.progress)
	return nil
}

func parseWatch(r *http.Request) (parameters, changes.Request, *failure) {
	p, f := parseParameters(r, watchParameters...)
	request := changes.Request{Filter: changes.Filter{Key: p.prefix, Prefix: true}, Events: strings.Contains(r.Header.Get("Accept"), "text/event-stream")}
	switch {
	case f != nil:
		return p, request, f
	case p.key != "" && p.prefix != "":
		return p, request, refuse(http.StatusBadRequest, "bad_parameter", "a watch has either a key or a prefix, not both")
	case p.key != "":
		request.Filter = changes.Filter{Key: p.key}
	}
	if id := r.Header.Get("Last-Event-Id"); id != "" {
		p.cursor = id
	}
	var ok bool
	if request.Cursor, ok = changes.ParseCursor(p.cursor); !ok {
		return p, request, refuse(http.StatusBadRequest, "bad_parameter", "cursor %.64q: must be the cursor of a line of a watch, such as 9f2c41d07be3a655-7", p.cursor)
	}
	if r.ContentLength != 0 { // net/http would not notice that the client has gone, and would wait for the body after the stream
		return p, request, refuse(http.StatusBadRequest, "bad_parameter", "a watch has no body; put its parameters into the query")
	}
	return p, request, nil
}

// streamChanges sends the stream until it ends or the client has gone.
func (k *keyHandler) streamChanges(x *exchange, w *changes.Watcher, ready <-chan struct{}, progress time.Duration) {
	control := http.NewResponseController(x)
	control.SetReadDeadline(time.Time{}) // fails only in tests, as in limitRead
	defer context.AfterFunc(x.r.Context(), func() { w.End("client_gone") })()
	quiet := time.AfterFunc(progress, w.Report)
	defer quiet.Stop()
	var renewed time.Time // moving a deadline for each line would cost more than encoding the line
	for {
		buffer := watchBuffers.Get().(*[changes.BufferBytes]byte)
		b, more, err := w.Next(buffer[:0])
		if len(b) > 0 {
			if time.Since(renewed) > time.Second {
				patience := k.watchPatience
				if renewed = time.Now(); k.draining.Load() {
					patience = drainPatience
				}
				control.SetWriteDeadline(renewed.Add(patience + time.Second))
			}
			if _, failed := x.Write(b); failed != nil || control.Flush() != nil {
				err = io.EOF
			}
			quiet.Reset(progress)
		}
		watchBuffers.Put(buffer)
		if err != nil {
			return
		}
		if !more {
			<-ready
		}
	}
}

// hurryWatches ends the writes that wait for a watcher, which would otherwise hold up a shutdown.
func (c *connections) hurryWatches() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for conn := range c.open {
		if conn.watch.stream.Load() {
			conn.SetWriteDeadline(time.Now().Add(drainPatience)) // fails only if the connection is closed
		}
	}
}
