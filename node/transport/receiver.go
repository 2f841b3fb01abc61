package transport

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"raftlab/node/internal/format"
	"raftlab/node/internal/lineage"
	"raftlab/node/internal/wire"
	"raftlab/raft"
)

// inbound is a stream on which a peer sends messages to this node.
type inbound struct {
	from    raft.ID
	cluster raft.ClusterID
	address string // advertised address of the peer
	dialled string // address of this node that the peer used
	conn    net.Conn
	level   format.Level
	start   lineage.Start // random number that the peer drew when it started; zero if the peer announced none
	heard   *atomic.Int64 // when data last arrived from the peer, in Unix nanoseconds
	ended   chan struct{} // closed when the stream delivers no more messages; see end. It is nil for a request or a snapshot.
	once    sync.Once
}

// ServeHTTP reads the stream of a peer until the stream ends. It refuses the stream if the request names another cluster or
// another receiver.
func (t *Transport) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if !t.attached() {
		t.cfg.Refuse(w, r, http.StatusServiceUnavailable, ErrClosed.Error())
		return
	}
	if r.Header.Get("Upgrade") == RequestProtocol {
		t.serveRequests(w, r)
		return
	}
	in, status, reason := t.accept(r)
	if status != 0 {
		t.refuse(w, r, in.from, status, reason)
		return
	}
	conn, buffered, ok := t.takeOver(w, r, in.from)
	if !ok {
		return
	}
	defer t.running.Done()
	in.conn = conn
	defer in.end()
	if !t.register(in) {
		return
	}
	err := t.serve(in, buffered)
	t.unregister(in)
	t.cfg.Logger.Debug("stream from peer ended", "peer", in.from.String(), "error", err)
}

// takeOver takes the connection of a stream from the HTTP server. If takeOver returns true, the caller must call t.running.Done when
// the stream has ended. Otherwise takeOver has refused the stream.
func (t *Transport) takeOver(w http.ResponseWriter, r *http.Request, from raft.ID) (net.Conn, *bufio.Reader, bool) {
	if !t.begin() {
		t.cfg.Refuse(w, r, http.StatusServiceUnavailable, ErrClosed.Error())
		return nil, nil, false
	}
	conn, buffered, err := http.NewResponseController(w).Hijack()
	if err != nil {
		t.running.Done()
		t.refuse(w, r, from, http.StatusHTTPVersionNotSupported, "transport: this connection cannot be upgraded; use HTTP/1.1")
		return nil, nil, false
	}
	return conn, buffered.Reader, true
}

// begin makes Close wait until t.running.Done is called. It returns false if Close was called before.
func (t *Transport) begin() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.closed {
		return false
	}
	t.running.Add(1)
	return true
}

// accept checks a handshake. The status is zero, or the HTTP status with which this node must refuse the stream.
func (t *Transport) accept(r *http.Request) (in *inbound, status int, reason string) {
	in = &inbound{address: r.Header.Get(headerAddress), dialled: r.Host, ended: make(chan struct{})}
	switch {
	case r.Method != http.MethodGet:
		return in, http.StatusMethodNotAllowed, "transport: use GET to open a stream"
	case r.Header.Get("Upgrade") != Protocol || !strings.EqualFold(r.Header.Get("Connection"), "upgrade"):
		return in, http.StatusUpgradeRequired, fmt.Sprintf("transport: this node supports the protocol %s, but the header Upgrade is %.40q", Protocol, r.Header.Get("Upgrade"))
	}
	status, reason = t.identify(r, in)
	return in, status, reason
}

// identify checks the sender, the receiver and the cluster in the headers of a request. The status is zero, or the HTTP status of
// a refusal.
func (t *Transport) identify(r *http.Request, in *inbound) (status int, reason string) {
	if r.Header.Get("Origin") != "" { // browsers add this header to each POST, so a web page cannot send a snapshot
		return http.StatusForbidden, "transport: only nodes may use this route, but the request has a browser's Origin header"
	}
	if len(in.address) > 1024 {
		return http.StatusBadRequest, fmt.Sprintf("transport: header %s is longer than 1024 bytes", headerAddress)
	}
	var to uint64
	for _, h := range []struct {
		name string
		set  func(uint64)
	}{
		{headerFrom, func(v uint64) { in.from = raft.ID(v) }},
		{headerTo, func(v uint64) { to = v }},
		{headerCluster, func(v uint64) { in.cluster = raft.ClusterID(v) }},
	} {
		v, err := strconv.ParseUint(r.Header.Get(h.name), 16, 64)
		if err != nil || v == 0 {
			return http.StatusBadRequest, fmt.Sprintf("transport: header %s must be a hexadecimal id, got %.40q", h.name, r.Header.Get(h.name))
		}
		h.set(v)
	}
	own := t.cluster()
	in.level = format.Announced(r.Header)
	tooOld := t.checkLevel(in.from, in.level)
	if status, reason := t.greet(r.Header, in, raft.ID(to), own); status != 0 {
		return status, "transport: " + reason
	}
	if t.isFoundedApart(r.Header) {
		return statusFoundedApart, "transport: " + errFoundedApart.Error()
	}
	if tooOld != nil && (own != 0 || in.level < format.Previous) {
		return http.StatusConflict, "transport: " + tooOld.Error()
	}
	if status, reason = t.admit(r, in); status == 0 {
		t.noteUsedLevel(r.Header)
	}
	return status, reason
}

// refuse sends and logs the reason why this node refuses a stream or a snapshot.
func (t *Transport) refuse(w http.ResponseWriter, r *http.Request, from raft.ID, status int, reason string) {
	t.refusals.Add(1)
	t.cfg.Logger.Warn("refused a stream", "peer", from.String(), "remote", r.RemoteAddr, "status", status, "reason", reason)
	if status == http.StatusUpgradeRequired {
		w.Header().Set("Upgrade", Protocol)
	}
	if own := t.cluster(); own != 0 {
		// Without the id of its cluster in the answer, the peer ignores a report that it was removed.
		w.Header().Set(headerCluster, hexID(uint64(own)))
		w.Header().Set(headerFounders, t.founders())
	}
	t.cfg.Refuse(w, r, status, reason)
}

// register makes a new stream the current stream of its peer, and closes the peer's previous stream. register returns false if the
// transport is closed, or if the peer has restarted since it opened the new stream.
func (t *Transport) register(in *inbound) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.closed || t.hasRestarted(in) {
		return false
	}
	if old := t.inbound[in.from]; old != nil {
		old.end()
	}
	t.inbound[in.from] = in
	if t.heard[in.from] == nil {
		t.heard[in.from] = new(atomic.Int64)
	}
	in.heard = t.heard[in.from]
	if s := t.senders[in.from]; s != nil {
		s.announce(in.address)
	}
	return true
}

func (t *Transport) unregister(in *inbound) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.inbound[in.from] != in {
		return
	}
	delete(t.inbound, in.from)
	t.lost[in.from] = time.Now()
	if s := t.senders[in.from]; s != nil && s.unlisted {
		t.stopSender(in.from)
	}
}

func (t *Transport) serve(in *inbound, buffered *bufio.Reader) error {
	// Remove the deadlines that the HTTP server has set on the connection.
	if err := in.conn.SetDeadline(time.Time{}); err != nil {
		return err
	}
	var writing sync.WaitGroup
	done := make(chan struct{})
	defer writing.Wait()
	defer close(done)
	answer := "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: " + Protocol + "\r\n" +
		format.Header + ": " + strconv.Itoa(int(t.ownLevel())) + "\r\n" + headerFounders + ": " + t.founders() + "\r\n\r\n"
	if err := t.answer(in.conn, []byte(answer)); err != nil {
		return err
	}
	t.cfg.Logger.Debug("stream from peer", "peer", in.from.String(), "address", in.address)
	echoes := make(chan uint16, 1)
	writing.Go(func() { t.keepAlive(in, echoes, done) })

	reader := wire.NewReader(&idleReader{conn: in.conn, from: buffered, timeout: t.cfg.IdleTimeout, heard: in.heard})
	reader.Echo = func(number uint16) {
		select {
		case echoes <- number:
		default: // drop the request: a correct peer sends none before the previous answer
		}
	}
	deliver := t.deliverer(in)
	for {
		m, err := reader.Next()
		if err != nil {
			_ = in.conn.Close() // makes keepAlive return
			if errors.Is(err, io.EOF) {
				return nil
			}
			return err
		}
		if own := t.cluster(); own != 0 && own != in.cluster {
			_ = in.conn.Close()
			return fmt.Errorf("transport: stream of cluster %v, but this node has joined cluster %v", in.cluster, own)
		}
		// A peer must send MsgSnapshot to ServeSnapshot, together with the snapshot file.
		if m.From != in.from || m.To != t.cfg.Self || m.Cluster != in.cluster || m.Type == raft.MsgSnapshot {
			t.rejected.Add(1)
			continue
		}
		t.received.Add(1)
		deliver(m)
	}
}

func (t *Transport) answer(conn net.Conn, b []byte) error {
	if err := conn.SetWriteDeadline(time.Now().Add(t.cfg.WriteTimeout)); err != nil {
		return err
	}
	_, err := conn.Write(b)
	return err
}

// keepAlive sends a keep-alive at intervals, and answers each echo request. If the peer was removed, if its release has become too
// old, or if this node is outdated, keepAlive closes the connection. The peer then connects again, and learns the reason from the
// refusal.
func (t *Transport) keepAlive(in *inbound, echoes <-chan uint16, done <-chan struct{}) {
	ticker := time.NewTicker(t.cfg.KeepAlive)
	defer ticker.Stop()
	var frame []byte
	for {
		select {
		case <-done:
			return
		case number := <-echoes:
			frame = wire.AppendEcho(frame[:0], number)
		case <-ticker.C:
			if t.outdated() || t.node.Status().HasRemoved(in.from) || t.checkLevel(in.from, in.level) != nil {
				_ = in.conn.Close()
				return
			}
			frame = wire.AppendKeepAlive(frame[:0])
		}
		if err := t.answer(in.conn, frame); err != nil {
			_ = in.conn.Close()
			return
		}
	}
}
