package transport

import (
	"context"
	"net"
	"sync"
	"time"

	"raftlab/raft"
)

// window limits the bulk data that is in flight to a peer, over all connections. Bulk data are log entries, snapshots and other
// large transfers. Data in flight fills the buffers of the kernel and of the network, where a heartbeat cannot overtake it.
//
// The sender regularly sends an echo request. The answer shows that all bulk data written before the request has arrived, and is
// no longer in flight. If answers are late, the window shrinks. If answers are fast and a writer had to wait, the window grows.
type window struct {
	wake chan<- struct{} // wakes the goroutine that writes messages to the stream

	mu      sync.Mutex
	stream  bool          // the message stream to the peer is open
	size    int           // limit for the number of bytes in flight
	written int64         // bytes of bulk data that were written
	passed  int64         // bytes of bulk data that have arrived
	held    bool          // since the last answer to an echo request, a writer had to wait because the window was full
	fastest time.Duration // shortest round-trip time, as on an idle link
	number  uint16        // number of the last echo request
	asked   time.Time     // time of the pending echo request, or zero
	mark    int64         // value of the field written when the pending echo request was sent
	changed chan struct{} // closed when waiting writers may continue; nil if no writer waits
}

const (
	windowStart = 16 << 10  // initial size; this much data delays a message by about 60 ms at 256 KiB/s
	windowLeast = 2 << 10   // smallest size
	windowLocal = 256 << 10 // largest size on a link without latency
	// windowRate is the transfer rate that the window must allow, in bytes per second. On a link with latency, the largest size is
	// therefore windowLocal plus windowRate times the round-trip time.
	windowRate = 256 << 20
	// queueDelay is the time for which a message may wait behind bulk data. It must be well below an election timeout.
	queueDelay = 100 * time.Millisecond
)

func newWindow(wake chan<- struct{}) *window { return &window{wake: wake, size: windowStart} }

// open records that the message stream has opened. The window keeps its size, because the link is probably the same as before.
func (w *window) open() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.stream, w.asked, w.passed, w.fastest = true, time.Time{}, w.written, 0
	w.notify()
}

// close records that the message stream has ended. Until the next stream opens, the window allows little bulk data, because this data
// could delay the handshake.
func (w *window) close() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.stream, w.asked = false, time.Time{}
}

// notify wakes the writers that wait until the window allows more bytes. The caller must hold w.mu.
func (w *window) notify() {
	if w.changed != nil {
		close(w.changed)
		w.changed = nil
	}
	w.poke()
}

func (w *window) poke() {
	select {
	case w.wake <- struct{}{}:
	default:
	}
}

// piece returns the largest number of bytes for one write of bulk data.
func (w *window) piece() int { return min(max(w.size/2, windowLeast/2), 64<<10) }

// room returns the number of bytes of bulk data that may be written now. It is zero if the window is full.
func (w *window) room() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.roomLocked()
}

func (w *window) roomLocked() int {
	if !w.stream {
		return 0
	}
	room := w.size - int(w.written-w.passed)
	if room < w.piece() {
		w.held = true
		return 0
	}
	return room
}

func (w *window) add(n int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.written += int64(n)
}

// If the sender must send an echo request now, ask returns its number. The sender must send one if `due` is true or if a quarter
// of the window is in flight, but never while another echo request is pending.
func (w *window) ask(due bool) (number uint16, ok bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.stream || !w.asked.IsZero() || !due && int(w.written-w.passed) < w.size/4 {
		return 0, false
	}
	w.number++
	w.asked, w.mark = time.Now(), w.written
	return w.number, true
}

// echoAnswered ends the pending echo request and returns its round-trip time. ok is false if no request with this number is pending.
func (w *window) echoAnswered(number uint16) (took time.Duration, ok bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if number != w.number || w.asked.IsZero() {
		return 0, false
	}
	took = time.Since(w.asked)
	w.asked, w.passed = time.Time{}, w.mark
	w.adjust(took)
	w.notify()
	return took, true
}

// adjust changes the size of the window after an echo request with the given round-trip time.
func (w *window) adjust(took time.Duration) {
	if w.fastest == 0 || took < w.fastest || w.size == windowLeast {
		w.fastest = took // with the smallest window, hardly any data delays the echo request, so took is the latency of the link
	}
	held := w.held
	w.held = false
	switch queued := took - w.fastest; {
	case queued > queueDelay:
		w.size = max(windowLeast, int(int64(w.size)*int64(queueDelay)/int64(queued)))
	case held && queued < queueDelay/2:
		w.size = min(2*w.size, windowLocal+int(w.fastest.Seconds()*windowRate))
	}
}

// wait waits until the window allows more bulk data. It returns the number of bytes that may be written now, and counts them as in
// flight. If the window is still full after the given time, wait allows a few bytes, so that the transfer does not time out.
func (w *window) wait(ctx context.Context, bytes int, atMost time.Duration) (int, error) {
	timer := time.NewTimer(atMost)
	defer timer.Stop()
	for {
		n, changed := w.take(bytes, false)
		if n > 0 {
			return n, nil
		}
		select {
		case <-changed:
		case <-timer.C:
			n, _ = w.take(bytes, true)
			return n, nil
		case <-ctx.Done():
			return 0, context.Cause(ctx)
		}
	}
}

// take returns the number of bytes that may be written now, and counts them as in flight. If the window is full, take returns 0 and a
// channel that is closed when the caller should try again. If force is true, take allows some bytes even if the window is full.
func (w *window) take(bytes int, force bool) (int, <-chan struct{}) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !force && w.roomLocked() == 0 {
		if w.changed == nil {
			w.changed = make(chan struct{})
		}
		return 0, w.changed
	}
	bytes = min(bytes, w.piece())
	w.written += int64(bytes)
	if w.asked.IsZero() && int(w.written-w.passed) >= w.size/4 {
		w.poke() // the sender must send an echo request now
	}
	return bytes, nil
}

// bulkConn is a connection for bulk data. Each write waits until the window allows more data. A write fails if it makes no progress
// within the timeout.
type bulkConn struct {
	net.Conn
	ctx     context.Context
	window  *window
	timeout time.Duration
}

// wrapBulk limits the writes on a connection for large transfers, so that they do not delay messages to the same peer.
func (t *Transport) wrapBulk(ctx context.Context, peer raft.ID, conn net.Conn, timeout time.Duration) net.Conn {
	t.mu.Lock()
	defer t.mu.Unlock()
	s := t.senders[peer]
	if s == nil {
		return conn // there are no messages to this peer that bulk data could delay
	}
	return bulkConn{conn, ctx, s.window, timeout}
}

func (c bulkConn) Write(b []byte) (written int, err error) {
	for len(b) > 0 && err == nil {
		var room, n int
		if room, err = c.window.wait(c.ctx, len(b), c.timeout/10); err != nil {
			return written, err
		}
		if err = c.SetWriteDeadline(time.Now().Add(c.timeout)); err != nil {
			return written, err
		}
		n, err = c.Conn.Write(b[:room])
		written += n
		b = b[n:]
	}
	return written, err
}
