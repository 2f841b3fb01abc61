package transport

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"sync"
	"time"

	"raftlab/raft"
)

// RequestProtocol identifies a request stream in its HTTP upgrade request. A request stream carries the requests that a follower
// forwards to the leader, and their replies. Requests have their own connections, so they never wait behind log entries.
const RequestProtocol = "raftlab-request/1"

// ErrOtherCluster means that the node at the address of a member belongs to another cluster.
var ErrOtherCluster = errors.New("transport: the node belongs to another cluster")

// Requests of more than largeRequest bytes use a separate stream, so that small requests do not wait behind large ones.
const largeRequest = 64 << 10

type requestKey struct {
	to    raft.ID
	large bool
}

// requester is the client side of a request stream.
type requester struct {
	frameQueue
	opened chan struct{} // closed when the handshake has ended
	err    error         // error of the handshake; valid after opened is closed
	end    context.CancelFunc

	waiting map[uint64]*call // calls by number; guarded by frameQueue.mu
	next    uint64
	retired bool // see closeIfIdle
}

// call is a request that waits for its reply. reply, sent and err are valid after done is closed.
type call struct {
	number uint64
	done   chan struct{}
	reply  []byte
	sent   bool
	err    error
}

// Request sends a request to a member at most once and returns the reply. If sent is false, the member has not received the
// request. The caller must not change the bytes of `request` during or after the call.
func (t *Transport) Request(ctx context.Context, to raft.ID, request []byte) (reply []byte, sent bool, err error) {
	for {
		r, err := t.requester(requestKey{to, len(request) > largeRequest})
		if err != nil {
			return nil, false, err
		}
		select {
		case <-r.opened:
		case <-ctx.Done():
			return nil, false, ctx.Err()
		}
		if r.err != nil {
			return nil, false, r.err
		}
		c := r.begin(request)
		if c == nil {
			continue // the stream ended before the request was sent
		}
		select {
		case <-c.done:
			return c.reply, c.sent, c.err
		case <-ctx.Done():
			return nil, !r.withdraw(c), ctx.Err()
		}
	}
}

// requester returns the request stream for a key, and opens the stream if necessary.
func (t *Transport) requester(key requestKey) (*requester, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.closed {
		return nil, ErrClosed
	}
	if r := t.requesters[key]; r != nil {
		return r, nil
	}
	peer := t.senders[key.to]
	if peer == nil {
		return nil, fmt.Errorf("transport: the address of %v is not known", key.to)
	}
	ctx, end := context.WithCancel(t.context)
	r := &requester{frameQueue: newFrameQueue(), opened: make(chan struct{}), end: end, waiting: map[uint64]*call{}}
	t.requesters[key] = r
	address := peer.stats().Address
	t.running.Go(func() { r.run(ctx, t, key, address) })
	return r, nil
}

// EndRequests closes the request streams to all members but one. Their waiting requests fail.
func (t *Transport) EndRequests(except raft.ID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for key, r := range t.requesters {
		if key.to != except {
			r.end()
		}
	}
}

// forget makes the next request open a new stream.
func (t *Transport) forget(key requestKey, r *requester) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.requesters[key] == r {
		delete(t.requesters, key)
	}
}

func (r *requester) run(ctx context.Context, t *Transport, key requestKey, address string) {
	defer r.end()
	tokens := t.tokens()
	opened, err := t.openRequests(ctx, key.to, address)
	if err != nil {
		r.err = explain(err)
		close(r.opened)
		t.forget(key, r)
		return
	}
	conn := opened.conn
	if key.large {
		conn = t.wrapBulk(ctx, key.to, conn, t.cfg.SnapshotStall)
	}
	close(r.opened)
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
	defer stop()
	if t.cfg.Tokens != nil && tokens[0] != "" {
		t.running.Go(func() { t.renewForTokens(ctx, key, r, tokens) })
	}
	var writing sync.WaitGroup
	writing.Go(func() { r.write(conn) })
	for err == nil {
		var f frame
		if f, err = readFrame(opened.replies); err == nil {
			r.answer(f)
		}
	}
	_ = conn.Close()
	t.forget(key, r)
	r.close()
	writing.Wait() // fail needs the final value of r.written
	r.fail(err)
}

// openRequests opens a request stream. The error is ErrOtherCluster if the node at the address belongs to another cluster.
func (t *Transport) openRequests(ctx context.Context, to raft.ID, address string) (*stream, error) {
	if !t.attached() {
		return nil, ErrClosed
	}
	opened, err := t.open(ctx, to, address, RequestProtocol)
	if refused := (*refusedError)(nil); errors.As(err, &refused) && refused.cluster != 0 && refused.cluster != t.cluster() {
		err = fmt.Errorf("%w: %w", ErrOtherCluster, err)
	}
	return opened, err
}

// closeIfIdle makes begin refuse further requests, unless a request waits for its reply.
func (r *requester) closeIfIdle() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.retired = len(r.waiting) == 0
	return r.retired
}

// begin queues a request, or returns nil if the stream has ended.
func (r *requester) begin(request []byte) *call {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.closed || r.retired {
		return nil
	}
	r.next++
	c := &call{number: r.next, done: make(chan struct{})}
	r.waiting[c.number] = c
	r.push(frame{c.number, request})
	return c
}

// withdraw cancels a call. It returns true if the request was still in the queue and is therefore never sent.
func (r *requester) withdraw(c *call) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.waiting, c.number)
	return r.remove(c.number)
}

// answer passes a reply to its call, unless the call was withdrawn.
func (r *requester) answer(f frame) {
	r.mu.Lock()
	c := r.waiting[f.number]
	delete(r.waiting, f.number)
	r.mu.Unlock()
	if c != nil {
		c.reply, c.sent = f.payload, true
		close(c.done)
	}
}

// fail returns an error to all calls that wait for a reply on a broken stream.
func (r *requester) fail(err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, c := range r.waiting {
		c.sent, c.err = c.number <= r.written, explain(err)
		close(c.done)
	}
	clear(r.waiting)
}

// explain replaces the error of a closed connection, such as "EOF", with a sentence. A follower sends this text to its client.
func explain(err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, net.ErrClosed) {
		return errors.New("the connection was closed")
	}
	return err
}

// serveRequests passes the requests of a stream to the node, until the stream ends.
func (t *Transport) serveRequests(w http.ResponseWriter, r *http.Request) {
	var in inbound
	if status, reason := t.identify(r, &in); status != 0 {
		t.refuse(w, r, in.from, status, reason)
		return
	}
	conn, buffered, ok := t.takeOver(w, r, in.from)
	if !ok {
		return
	}
	defer t.running.Done()
	stop := context.AfterFunc(t.context, func() { _ = conn.Close() })
	defer stop()
	defer func() { _ = conn.Close() }()
	if conn.SetDeadline(time.Time{}) != nil { // remove the deadlines of the HTTP server
		return
	}
	answer := "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: " + RequestProtocol + "\r\n" +
		headerFounders + ": " + t.founders() + "\r\n\r\n"
	if t.answer(conn, []byte(answer)) != nil {
		return
	}
	replies := newFrameQueue()
	var writing sync.WaitGroup
	writing.Go(func() { replies.write(conn) })
	defer writing.Wait()
	defer replies.close()
	requests := bufio.NewReaderSize(buffered, 64<<10)
	for {
		f, err := readFrame(requests)
		if err != nil {
			_ = conn.Close() // interrupts a blocked write of replies
			return
		}
		t.node.Serve(f.payload, func(reply []byte) {
			replies.mu.Lock()
			defer replies.mu.Unlock()
			replies.push(frame{f.number, reply})
		})
	}
}
