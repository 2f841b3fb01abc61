package server

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"strconv"
	"sync"
	"time"

	changes "raftlab/node/internal/watch"
)

// A watch can last for days, and a node has thousands. A stream therefore takes its connection away from net/http, whose buffers and stack
// need several times the memory of the rest. An idle stream has no buffer. A stream writes more only when the kernel has sent the earlier
// bytes, and only some streams write large pieces, so a reader that stops keeps about smallBufferBytes in the kernel.

const (
	smallBufferBytes = 8 << 10
	// unsentMax is how much a stream may write before it waits for the kernel.
	unsentMax = smallBufferBytes / 2
	// chunkHeadBytes is the room for the size of a chunk (RFC 9112 §7.1) at the start of a buffer.
	chunkHeadBytes = 8
	// drainPatience is how long a watcher may read nothing during a shutdown.
	drainPatience = time.Second
	clientGone    = "client_gone"
)

var (
	smallBuffers = sync.Pool{New: func() any { return new(make([]byte, smallBufferBytes)) }}
	largeBuffers = sync.Pool{New: func() any { return new(make([]byte, changes.BufferBytes)) }}
)

// stream sends one watch to its client.
type stream struct {
	k        *keyHandler
	watcher  *changes.Watcher
	ready    chan struct{}
	progress time.Duration
	release  func() // of Tokens.guardStream

	out     streamWriter
	conn    *connection // nil if net/http still has the connection
	chunked bool        // the stream frames its chunks itself
	unsent  int         // bytes written since the last awaitSent
	renewed time.Time   // when the write deadline was last moved; doing so for each line would cost more than encoding the line
}

type streamWriter interface {
	io.Writer
	SetWriteDeadline(time.Time) error
}

// newStream opens a watch that beginWaiting has counted. The caller must call serve or close. The watch ends with the right of its caller.
func (k *keyHandler) newStream(r *http.Request, request changes.Request, progress time.Duration) *stream {
	s := &stream{k: k, ready: make(chan struct{}, 1), progress: progress}
	request.Cluster, request.Wake = k.node.Status().Cluster, func() {
		select {
		case s.ready <- struct{}{}:
		default:
		}
	}
	s.watcher = k.hub.Watch(request)
	s.release = k.tokens.guardStream(r, readKeys, request.Filter.Key, func() { s.watcher.End("unauthorized") })
	return s
}

func (s *stream) close() {
	s.release()
	s.watcher.Close()
	s.k.waiting.Add(-1)
}

// serve sends the headers and the stream. If it can take the connection, it returns at once, and the stream has its own goroutine.
func (s *stream) serve(x *exchange) {
	control := http.NewResponseController(x)
	x.WriteHeader(http.StatusOK)
	if x.conn != nil && control.Flush() == nil {
		taken, _, err := control.Hijack()
		if err == nil {
			s.out, s.conn, s.chunked = taken, x.conn, x.r.ProtoAtLeast(1, 1) // as net/http has announced it
			s.detach(taken)
			return
		}
	}
	defer s.close()
	control.SetReadDeadline(time.Time{}) // fails only in tests, as in limitRead
	defer context.AfterFunc(x.r.Context(), func() { s.watcher.End(clientGone) })()
	s.out = flushingWriter{x, control}
	s.run()
}

// flushingWriter writes a stream through net/http, for a program that serves a Server without its Listener.
type flushingWriter struct {
	to io.Writer
	*http.ResponseController
}

func (w flushingWriter) Write(b []byte) (int, error) {
	n, err := w.to.Write(b)
	return n, errors.Join(err, w.Flush())
}

// detach runs the stream in the background. `taken` is s.conn, or TLS above it.
func (s *stream) detach(taken net.Conn) {
	if !s.conn.all.addStream(s.conn) {
		s.close()
		taken.Close()
		return
	}
	limitUnsent(s.conn.raw, unsentMax)
	go func() {
		for b, err := make([]byte, 64), error(nil); err == nil; { // ends when either side closes the connection
			_, err = s.conn.TCPConn.Read(b)
		}
		s.watcher.End(clientGone)
	}()
	go func() {
		defer s.conn.all.removeStream(s.conn)
		defer s.close()
		if err := s.run(); err != io.EOF {
			s.conn.SetLinger(0) // or the kernel would keep the unsent bytes for minutes
			s.conn.Close()      // first, because TLS would wait to send its last record
		}
		taken.Close()
	}()
}

// run sends the stream. It returns io.EOF after the line `end`, or the reason why the stream broke.
func (s *stream) run() error {
	quiet := time.AfterFunc(s.progress, s.watcher.Report)
	defer quiet.Stop()
	for more := false; ; {
		var err error
		more, err = s.sendNext(more, quiet)
		stalled := errors.Is(err, os.ErrDeadlineExceeded) && !s.k.draining.Load()
		if stalled || errors.Is(err, changes.ErrSlow) {
			s.k.metrics.watchesCut.Inc()
			s.k.log.Warn("closed a watch: its client is reading too slowly, or this node loaded a snapshot")
		}
		if err != nil {
			return err
		}
		if !more {
			<-s.ready
		}
	}
}

// sendNext sends one piece of the stream. The piece may be large if the last one was not enough.
func (s *stream) sendNext(large bool, quiet *time.Timer) (more bool, err error) {
	pool := &smallBuffers
	if large && s.k.largePieces.TryAcquire(1) {
		defer s.k.largePieces.Release(1)
		pool = &largeBuffers
	}
	buffer := pool.Get().(*[]byte)
	b, more, err := s.watcher.Next((*buffer)[:chunkHeadBytes])
	if len(b) > chunkHeadBytes {
		if failed := s.write(b, err == io.EOF); failed != nil {
			err = failed
		}
		quiet.Reset(s.progress)
	}
	pool.Put(buffer)
	if err == nil && s.conn != nil && s.unsent >= unsentMax {
		s.unsent, err = 0, awaitSent(s.conn.raw)
	}
	return more, err
}

// write writes the bytes after the first chunkHeadBytes.
func (s *stream) write(b []byte, last bool) error {
	if time.Since(s.renewed) > time.Second {
		s.renewed = time.Now()
		s.out.SetWriteDeadline(s.renewed.Add(s.k.watchPatience + time.Second)) // fails only if the write fails too
		if s.k.draining.Load() {                                               // after the line above, which may have undone hurryStreams
			s.out.SetWriteDeadline(s.renewed.Add(drainPatience + time.Second))
		}
	}
	from := chunkHeadBytes
	if s.chunked {
		head := append(strconv.AppendInt(make([]byte, 0, chunkHeadBytes), int64(len(b)-from), 16), "\r\n"...)
		from -= len(head)
		copy(b[from:], head)
		b = append(b, "\r\n"...)
		if last {
			b = append(b, "0\r\n\r\n"...)
		}
	}
	s.unsent += len(b)
	_, err := s.out.Write(b[from:])
	return err
}

// addStream counts a connection that a watch has taken. It returns false after awaitStreams.
func (c *connections) addStream(conn *connection) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.closed {
		c.streams[conn] = true
		c.streaming.Add(1)
	}
	return !c.closed
}

func (c *connections) removeStream(conn *connection) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.streams, conn)
	c.streaming.Done()
}

// hurryStreams ends the writes that wait for a watcher, which would otherwise hold up a shutdown.
func (c *connections) hurryStreams() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for conn := range c.streams {
		conn.SetWriteDeadline(time.Now().Add(drainPatience)) // fails only if the connection is closed
	}
}

// awaitStreams waits for the streams, which Drain has ended. http.Server.Shutdown does not know them.
func (c *connections) awaitStreams() {
	c.mu.Lock()
	c.closed = true
	c.mu.Unlock()
	c.streaming.Wait()
}
