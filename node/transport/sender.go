package transport

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"raftlab/node/internal/format"
	"raftlab/node/internal/founding"
	"raftlab/node/internal/lineage"
	"raftlab/node/internal/wire"
	"raftlab/raft"
)

// The kernel closes a connection if the peer does not acknowledge sent bytes within userTimeout. Without this limit, TCP waits
// longer before each retransmission: after a partition of a minute, the connection could stay silent for another minute.
const userTimeout = 2 * time.Second

// sender maintains the stream to one peer.
type sender struct {
	t        *Transport
	id       raft.ID
	unlisted bool // the peer is a leader that is not yet in the configuration of this joining node; guarded by t.mu
	context  context.Context
	cancel   context.CancelFunc
	wake     chan struct{} // signals that there may be data to write
	window   *window

	mu        sync.Mutex // guards the fields below, up to reported
	addresses addresses
	queue     outgoing
	connected bool
	counts    PeerStats
	reported  time.Time // when Config.RoundTrip was last called

	// Only the goroutine that executes the method `run` uses these fields.
	large largeOut     // the message that is being sent in pieces
	level format.Level // format level of the peer, on this stream
}

func newSender(t *Transport, id raft.ID, a addresses, unlisted bool) *sender {
	s := &sender{t: t, id: id, addresses: a, unlisted: unlisted, wake: make(chan struct{}, 1)}
	s.window = newWindow(s.wake)
	s.context, s.cancel = context.WithCancel(t.context)
	return s
}

// echoAnswered records the round-trip time when the peer has answered an echo request. It calls Config.RoundTrip at most twice
// per Config.KeepAlive, because answers can arrive very often.
func (s *sender) echoAnswered(number uint16) {
	took, ok := s.window.echoAnswered(number)
	if !ok {
		return
	}
	s.mu.Lock()
	s.counts.RoundTrip = took
	report := time.Since(s.reported) >= s.t.cfg.KeepAlive/2
	if report {
		s.reported = time.Now()
	}
	s.mu.Unlock()
	if report {
		s.t.cfg.RoundTrip(s.id, took)
	}
}

// push queues a message. If the queue is full, push drops the new message. It does not drop an older one, because later messages
// in the queue depend on it.
func (s *sender) push(m raft.Message) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.queue.len() >= s.t.cfg.QueueMessages || s.queue.bytes+wire.Size(&m) > s.t.cfg.QueueBytes {
		s.counts.Dropped++
		return
	}
	s.queue.push(m)
	s.window.poke()
}

func (s *sender) stats() PeerStats {
	s.mu.Lock()
	defer s.mu.Unlock()
	stats := s.counts
	stats.ID, stats.Address, stats.Connected, stats.Queued = s.id, s.addresses.current, s.connected, s.queue.len()
	return stats
}

func (s *sender) run() {
	if !s.t.attached() {
		return
	}
	random := rand.New(rand.NewPCG(s.t.cfg.Seed, uint64(s.id)))
	delay := s.t.cfg.BackoffMin
	for s.context.Err() == nil {
		stream, err := s.connect()
		if err == nil {
			began := time.Now()
			s.streamOpened()
			err = s.serve(stream)
			if time.Since(began) > time.Second {
				delay = s.t.cfg.BackoffMin
			}
		}
		if s.context.Err() != nil {
			break
		}
		s.streamLost(err)
		// The delay is random, so that two nodes do not always dial each other at the same moment.
		timer := time.NewTimer(delay/2 + time.Duration(random.Int64N(int64(delay/2+1))))
		select {
		case <-timer.C:
		case <-s.context.Done():
			timer.Stop()
		}
		delay = min(2*delay, s.t.cfg.BackoffMax)
	}
}

func (s *sender) streamOpened() {
	s.mu.Lock()
	s.connected = true
	s.counts.Connects++
	s.counts.RoundTrip = 0
	s.mu.Unlock()
	s.t.cfg.Logger.Info("peer connected", "peer", s.id.String(), "address", s.address())
}

// streamLost handles the end of a stream, or a failed attempt to open one. It drops the queued messages, because they would be old
// when the next stream opens.
func (s *sender) streamLost(err error) {
	s.mu.Lock()
	s.connected = false
	s.counts.Dropped += uint64(s.queue.len())
	s.queue.clear()
	address := s.addresses.current
	s.addresses.tryOther()
	s.mu.Unlock()
	s.large = largeOut{}
	s.window.close()

	var refused *refusedError
	var old *tooOldError
	switch {
	case errors.Is(err, errNoCluster), errors.Is(err, lineage.ErrOutdated):
	case errors.As(err, &refused):
		s.t.cfg.Logger.Warn("peer refused the stream", "peer", s.id.String(), "address", address, "status", refused.status, "error", err)
		switch own := s.t.cluster(); {
		case founding.Excludes(refused.status, refused.cluster, own):
			s.t.node.NotifyOutdated(s.id, refused.reason)
		case refused.status == founding.StatusRemoved && refused.cluster == own: // only a node of this cluster can report a removal
			s.t.node.NotifyRemoved(s.id)
		case refused.status == statusFoundedApart && refused.cluster == own:
			s.abortIfNew(address)
		}
	case errors.As(err, &old):
		s.t.cfg.Logger.Warn("peer runs an older release, so this node sends it no messages", "peer", s.id.String(), "address", address, "error", err)
	default:
		s.t.cfg.Logger.Warn("peer unreachable", "peer", s.id.String(), "address", address, "error", err)
	}
}

// serve writes the queued messages until the connection or the sender ends.
func (s *sender) serve(stream *stream) error {
	conn := stream.conn
	ended := make(chan error, 1)
	var reading sync.WaitGroup
	reading.Go(func() {
		err := s.listen(conn, stream.replies)
		ended <- err
		_ = conn.Close() // ends a blocked write
	})
	stop := context.AfterFunc(s.context, func() { _ = conn.Close() })
	defer reading.Wait()
	defer func() { stop(); _ = conn.Close() }()

	keepAlive := time.NewTicker(s.t.cfg.KeepAlive)
	defer keepAlive.Stop()
	w := streamWriter{sender: s, conn: conn}
	err := w.flush(true, true)
	for silent := false; err == nil; {
		select {
		case err = <-ended:
			return err
		case <-s.wake:
			silent = false
			err = w.flush(false, false)
		case <-keepAlive.C:
			if s.t.outdated() {
				return lineage.ErrOutdated
			}
			err = w.flush(true, silent)
			silent = true
		}
	}
	select {
	case cause := <-ended: // return the error of the reader, because err says only that the connection is closed
		return cause
	default:
		return err
	}
}

// listen reads what the peer sends on the stream: keep-alives, and answers to echo requests. It returns an error if nothing
// arrives within IdleTimeout. TCP alone would not notice that a peer hangs.
func (s *sender) listen(conn net.Conn, replies *bufio.Reader) error {
	reader := wire.NewReader(&idleReader{conn: conn, from: replies, timeout: s.t.cfg.IdleTimeout})
	reader.Echo = s.echoAnswered
	_, err := reader.Next()
	switch {
	case err == nil:
		return errors.New("transport: the peer sent a Raft message on a stream on which only this node may send them")
	case errors.Is(err, io.EOF):
		return errors.New("transport: the peer closed the stream")
	}
	return fmt.Errorf("transport: stream: %w", err)
}

// idleReader reads from a connection, and returns an error if no data arrives within its timeout.
type idleReader struct {
	conn    net.Conn
	from    io.Reader
	timeout time.Duration
	heard   *atomic.Int64 // time of the last successful read, in Unix nanoseconds; may be nil
}

func (r *idleReader) Read(b []byte) (int, error) {
	if err := r.conn.SetReadDeadline(time.Now().Add(r.timeout)); err != nil {
		return 0, err
	}
	n, err := r.from.Read(b)
	if n > 0 && r.heard != nil {
		r.heard.Store(time.Now().UnixNano())
	}
	return n, err
}
