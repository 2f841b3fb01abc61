package server

import (
	"cmp"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"strconv"
	"sync"
	"time"

	"raftlab/node/internal/audit"
	"raftlab/node/internal/sharedwatch"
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

// stream sends one watch to its client, or several that share it.
type stream struct {
	k *keyHandler
	*watchSet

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

func (s *stream) close() { s.k.streams.close(s.watchSet) }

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
	defer context.AfterFunc(x.r.Context(), s.abandon)()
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
	audit.Want(s, s.conn.all, 1, 0)
	audit.Follow(s, func() bool { return s.outlivesClient() })
	if !s.conn.all.addStream(s.conn) {
		audit.End(s)
		s.close()
		taken.Close()
		return
	}
	limitUnsent(s.conn.raw, unsentMax)
	go func() {
		for b, err := make([]byte, 64), error(nil); err == nil; { // ends when either side closes the connection
			_, err = s.conn.TCPConn.Read(b)
		}
		s.abandon()
	}()
	go func() {
		defer audit.End(s)
		defer s.conn.all.removeStream(s.conn)
		defer s.close()
		if err := s.run(); err != io.EOF {
			s.conn.SetLinger(0) // or the kernel would keep the unsent bytes for minutes
			s.conn.Close()      // first, because TLS would wait to send its last record
		}
		taken.Close()
	}()
}

// run sends the stream. It returns io.EOF after the last watch has ended, or the reason why the stream broke.
func (s *stream) run() error {
	for more := false; ; {
		var err error
		more, err = s.sendNext(more || s.countDue() > 1)
		if errors.Is(err, os.ErrDeadlineExceeded) && !s.k.draining.Load() {
			s.noteCut()
		}
		if err != nil {
			return err
		}
		if !more {
			<-s.ready
		}
	}
}

func (s *stream) noteCut() {
	s.k.metrics.watchesCut.Inc()
	s.k.log.Warn("closed a watch: its client is reading too slowly, or this node loaded a snapshot")
}

// sendNext sends the next pieces of the watches that are due, in one write. It may be large if a small one is not enough.
func (s *stream) sendNext(large bool) (more bool, err error) {
	pool := &smallBuffers
	if large && s.k.largePieces.TryAcquire(1) {
		defer s.k.largePieces.Release(1)
		pool = &largeBuffers
	}
	buffer := pool.Get().(*[]byte)
	b := (*buffer)[:chunkHeadBytes]
	for !more && err == nil && len(b) < len(*buffer)/2 {
		w := s.nextDue()
		if w == nil {
			break
		}
		b, more, err = s.appendPiece(b, w)
	}

	if len(b) > chunkHeadBytes {
		err = cmp.Or(s.write(b, err == io.EOF), err)
	}
	pool.Put(buffer)
	if err == nil && s.conn != nil && s.unsent >= unsentMax {
		s.unsent, err = 0, awaitSent(s.conn.raw)
	}
	return s.countDue() > 0, err
}

// appendPiece appends what a watch has to send, and reports whether the buffer is too full for the rest. An error ends the stream, which a
// shared one does only with its last watch.
func (s *stream) appendPiece(b []byte, w *streamedWatch) (_ []byte, more bool, err error) {
	before := len(b)
	if s.isShared() {
		b = sharedwatch.AppendFrame(b, w.number)
	}
	start := len(b)
	b, more, err = w.watcher.Next(b)
	if more {
		w.wake()
	}
	if err == changes.ErrSlow {
		s.noteCut()
	}

	if len(b) == start {
		b = b[:before]
	} else {
		w.quiet.Reset(w.progress)
	}
	if !s.isShared() {
		return b, more, err
	}

	if len(b) > start {
		sharedwatch.ExtendFrame(b, start)
	}
	if err != nil {
		return sharedwatch.AppendFrame(b, w.number), false, s.finish(w)
	}
	return b, more, nil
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
