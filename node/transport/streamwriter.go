package transport

import (
	"net"
	"time"

	"raftlab/node/internal/wire"
	"raftlab/raft"
)

// fillOrdered adds no more messages to a buffer that already has flushBytes bytes.
const flushBytes = 256 << 10

// streamWriter writes the queued messages of a sender to a connection.
type streamWriter struct {
	*sender
	conn  net.Conn
	buf   []byte
	batch []raft.Message
}

// largeOut is a large encoded message that is being sent in pieces.
type largeOut struct {
	bytes []byte
	sent  int
	term  raft.Term
}

func (l *largeOut) done() bool { return l.sent == len(l.bytes) }

// flush writes all small messages, such as heartbeats. flush also writes ordered messages, which are mostly log entries, until
// the window is full. If an echo request is due, flush sends it. If there is nothing to write and `silent` is true, flush writes
// a keep-alive.
func (w *streamWriter) flush(echoDue, silent bool) error {
	for {
		messages := w.fillSmall() + w.fillOrdered()
		if number, ok := w.window.ask(echoDue); ok {
			w.buf = wire.AppendEcho(w.buf, number)
		} else if silent && len(w.buf) == 0 {
			w.buf = wire.AppendKeepAlive(w.buf)
		}
		if len(w.buf) == 0 {
			return nil
		}
		err := w.t.checkLevel(w.id, w.level)
		if err == nil {
			err = w.write()
		}
		if err != nil {
			w.count(0, messages)
			return err
		}
		w.count(messages, 0)
		echoDue, silent = false, false
	}
}

func (w *streamWriter) fillSmall() (messages uint64) {
	w.mu.Lock()
	w.batch = w.queue.takeSmall(w.batch)
	w.mu.Unlock()
	for i := range w.batch {
		messages += w.encode(&w.batch[i])
	}
	clear(w.batch)
	return messages
}

// encode appends a message to the buffer and returns 1. If the message cannot be encoded, encode drops it and returns 0.
func (w *streamWriter) encode(m *raft.Message) uint64 {
	framed, err := wire.AppendFrame(w.buf, m)
	if err != nil {
		w.invalid(err)
		return 0
	}
	w.buf = framed
	return 1
}

func (w *streamWriter) invalid(err error) {
	w.t.cfg.Logger.Error("message dropped", "peer", w.id.String(), "error", err)
	w.count(0, 1)
}

// fillOrdered appends ordered messages, or pieces of a large one, to the buffer. It returns the number of messages, and counts
// a large one with its last piece.
func (w *streamWriter) fillOrdered() (messages uint64) {
	w.dropStale()
	for len(w.buf) < flushBytes {
		room := min(w.window.room(), wire.MaxPiece)
		if room == 0 {
			break
		}
		before := len(w.buf)
		if w.large.done() && !w.nextOrdered(room, &messages) {
			break
		}
		if !w.large.done() {
			w.appendPiece(room)
			if w.large.done() {
				messages++
			}
		}
		w.window.add(len(w.buf) - before)
	}
	return messages
}

// dropStale drops ordered messages of older terms. The peer would not accept them, but on a slow link they would delay the
// entries of the new term.
func (w *streamWriter) dropStale() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.large.term < w.queue.term && !w.large.done() {
		w.large = largeOut{}
		w.counts.Dropped++
	}
	w.counts.Dropped += w.queue.dropStale()
}

// nextOrdered takes the next ordered message from the queue. It returns false if the queue is empty. If the message has at most
// `room` bytes, nextOrdered appends the whole message to the buffer. Otherwise it stores
// the message in w.large, from which fillOrdered sends pieces.
func (w *streamWriter) nextOrdered(room int, messages *uint64) bool {
	w.mu.Lock()
	m, ok := w.queue.takeOrdered()
	w.mu.Unlock()
	if !ok {
		return false
	}
	if wire.Size(&m) <= room {
		*messages += w.encode(&m)
		return true
	}
	encoded, err := wire.AppendBinary(w.large.bytes[:0], &m)
	if err != nil {
		w.invalid(err)
		return true
	}
	w.large = largeOut{bytes: encoded, term: m.Term}
	return true
}

func (w *streamWriter) appendPiece(room int) {
	l := &w.large
	n := min(room, len(l.bytes)-l.sent)
	w.buf = wire.AppendPiece(w.buf, l.bytes[l.sent:l.sent+n], l.sent == 0, l.sent+n == len(l.bytes))
	l.sent += n
}

func (w *streamWriter) count(sent, dropped uint64) {
	if sent+dropped == 0 {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.counts.Sent += sent
	w.counts.Dropped += dropped
}

// write writes the buffer in parts, and each part has its own timeout.
func (w *streamWriter) write() error {
	buf := w.buf
	for len(buf) > 0 {
		if err := w.conn.SetWriteDeadline(time.Now().Add(w.t.cfg.WriteTimeout)); err != nil {
			return err
		}
		n, err := w.conn.Write(buf[:min(len(buf), wire.MaxPiece)])
		if err != nil {
			return err
		}
		buf = buf[n:]
	}
	w.buf = w.buf[:0]
	if cap(w.buf) > 4*flushBytes {
		w.buf = nil
	}
	return nil
}
