package transport

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"net"
	"slices"
	"sync"
	"time"

	"raftlab/node/internal/wire"
)

// frame carries a request or a reply. A reply has the same number as its request. A frame is encoded as number (8 bytes), length of the
// payload (4), CRC32C of all other fields (4), and payload.
type frame struct {
	number  uint64
	payload []byte
}

const frameHead = 16

var (
	castagnoli  = crc32.MakeTable(crc32.Castagnoli)
	errChecksum = errors.New("transport: a request or reply does not match its checksum")
)

func appendFrame(b []byte, f frame) []byte {
	start := len(b)
	b = binary.BigEndian.AppendUint64(b, f.number)
	b = binary.BigEndian.AppendUint32(b, uint32(len(f.payload)))
	sum := crc32.Update(crc32.Checksum(b[start:], castagnoli), castagnoli, f.payload)
	return append(binary.BigEndian.AppendUint32(b, sum), f.payload...)
}

// readFrame allocates memory for a long payload only as bytes arrive, because the length in the frame may be wrong.
func readFrame(r *bufio.Reader) (frame, error) {
	var head [frameHead]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return frame{}, err
	}
	f, size := frame{number: binary.BigEndian.Uint64(head[:])}, int(binary.BigEndian.Uint32(head[8:]))
	if size > wire.MaxFrame {
		return f, fmt.Errorf("transport: a request or reply has %d bytes, more than the limit of %d bytes", size, wire.MaxFrame)
	}
	var err error
	if size <= largeRequest {
		f.payload = make([]byte, size)
		_, err = io.ReadFull(r, f.payload)
	} else {
		var payload bytes.Buffer
		_, err = io.CopyN(&payload, r, int64(size))
		f.payload = payload.Bytes()
	}
	if err != nil {
		return f, err
	}
	if crc32.Update(crc32.Checksum(head[:12], castagnoli), castagnoli, f.payload) != binary.BigEndian.Uint32(head[12:]) {
		return f, errChecksum
	}
	return f, nil
}

const (
	frameBatch        = 64 << 10 // a write combines queued frames until it has at least this many bytes
	frameWriteTimeout = 60 * time.Second
)

// frameQueue holds the frames that were not yet written to a connection. The method write writes them, in its own goroutine.
// Callers of push and remove must hold mu.
type frameQueue struct {
	wake chan struct{}

	mu      sync.Mutex
	frames  []frame
	closed  bool
	written uint64 // number of the last frame that was written completely
}

func newFrameQueue() frameQueue { return frameQueue{wake: make(chan struct{}, 1)} }

func (q *frameQueue) push(f frame) {
	if q.closed {
		return
	}
	q.frames = append(q.frames, f)
	q.notify()
}

// remove deletes the frame with the given number from the queue. remove returns false if the queue no longer has this frame.
func (q *frameQueue) remove(number uint64) bool {
	i := slices.IndexFunc(q.frames, func(f frame) bool { return f.number == number })
	if i < 0 {
		return false
	}
	q.frames = slices.Delete(q.frames, i, i+1)
	return true
}

func (q *frameQueue) notify() {
	select {
	case q.wake <- struct{}{}:
	default:
	}
}

// close makes write return after its current batch. Frames that are still in the queue are not sent.
func (q *frameQueue) close() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.closed = true
	q.notify()
}

// write writes frames to a connection until the queue is closed or the connection breaks, and then closes the connection.
func (q *frameQueue) write(conn net.Conn) {
	defer func() { _ = conn.Close() }()
	var buf []byte
	var batch []frameEnd
	for range q.wake {
		for {
			var closed bool
			if buf, batch, closed = q.take(buf[:0], batch[:0]); closed {
				return
			}
			if len(batch) == 0 {
				break
			}
			err := conn.SetWriteDeadline(time.Now().Add(frameWriteTimeout))
			n := 0
			if err == nil {
				n, err = conn.Write(buf)
			}
			q.noteWritten(batch, n)
			if err != nil {
				return
			}
			if cap(buf) > 4*frameBatch {
				buf = nil
			}
		}
	}
}

// frameEnd is the offset at which a frame ends in a batch.
type frameEnd struct {
	number uint64
	end    int
}

// take removes the next frames from the queue and appends their encoding to buf.
func (q *frameQueue) take(buf []byte, batch []frameEnd) ([]byte, []frameEnd, bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, f := range q.frames {
		if len(buf) >= frameBatch {
			break
		}
		buf = appendFrame(buf, f)
		batch = append(batch, frameEnd{f.number, len(buf)})
	}
	q.frames = slices.Delete(q.frames, 0, len(batch))
	return buf, batch, q.closed
}

// noteWritten records the last frame that the first n bytes of a batch contain completely. The peer ignores an incomplete frame.
func (q *frameQueue) noteWritten(batch []frameEnd, n int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, f := range batch {
		if f.end <= n {
			q.written = f.number
		}
	}
}
