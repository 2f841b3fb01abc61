package client

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"io"
	"maps"
	"net/http"
	"sync"
	"time"

	"raftlab/node/internal/sharedwatch"
)

// The watches of a client at one address share a stream; package sharedwatch describes it. Each watch reads its own bytes as if they came
// from a connection of its own, so it keeps its own cursor, and resumes by itself.

const (
	// backlogMax is how many bytes of a watch may wait for its loop. The stream waits for no watch, so one with more moves to a connection of
	// its own, where it can take its time.
	backlogMax = 256 << 10
	// movesMax is the number of errMoved after which a watch takes a connection of its own.
	movesMax = 3
)

var (
	errBacklog = errors.New("the watch has fallen behind its shared stream")
	errMoved   = errors.New("the shared stream was closed to end other watches")
)

// shareKey says which watches share a stream: those at one address that have moved equally often. So lasting watches soon leave the
// streams that are closed for the sake of brief ones.
type shareKey struct{ node, moves int }

// shares has the share that new watches join at each address.
type shares struct {
	mu      sync.Mutex // also guards the fields of each share and member
	current map[shareKey]*share
	watches uint64 // so far
}

// share is the watches that use one name for their stream. Behind a load balancer, it has a stream from each node.
type share struct {
	shareKey
	client *Client
	name   string
	ctx    context.Context // of its requests and streams; ends with the last member
	cancel context.CancelFunc

	members map[uint64]*member
	strays  []*stray // that their nodes must still be told to end
	ending  bool     // endStrays is running
}

// member is one watch of a share, and the body of its reply.
type member struct {
	*share
	number  uint64
	arrived sync.Cond

	from    *inflow // the only stream that counts, because a proxy may have repeated the request at another node
	backlog bytes.Buffer
	err     error // follows the backlog
}

// inflow is one stream of a share. shares.mu guards its fields.
type inflow struct {
	servedBy string // the node that sends it
	cancel   context.CancelFunc

	movedAt time.Time       // when its last frame arrived
	strays  map[uint64]bool // its watches without a member, until their last frames arrive
	closed  error           // why the stream has ended; nil while it runs
}

func (all *shares) join(c *Client, key shareKey) *member {
	all.mu.Lock()
	defer all.mu.Unlock()
	s := all.current[key]
	if s == nil {
		s = &share{shareKey: key, client: c, name: c.random.name(), members: map[uint64]*member{}}
		s.ctx, s.cancel = context.WithCancel(context.Background())
		all.current[key] = s
	}

	all.watches++
	m := &member{share: s, number: all.watches}
	m.arrived.L = &all.mu
	s.members[m.number] = m
	return m
}

// sendShared is send for a watch. The reply has the status and the body of an ordinary watch, and ends with the context.
func (c *Client) sendShared(ctx context.Context, key shareKey, w call) (*http.Response, error) {
	m := c.shares.join(c, key)
	context.AfterFunc(ctx, func() { m.leave(context.Cause(ctx)) })

	w.query = maps.Clone(w.query)
	w.header = maps.Clone(w.header)
	w.header.Set(sharedwatch.Header, sharedwatch.FormatHeader(m.name, m.number))

	var reply *http.Response
	done := make(chan error, 1)
	go func() {
		var err error
		reply, err = m.request(ctx, &w)
		done <- err
	}()

	select {
	case err := <-done:
		if err != nil {
			return nil, err
		}
		return reply, nil
	case <-ctx.Done():
		m.leave(context.Cause(ctx))
		return nil, context.Cause(ctx)
	}
}

// request asks for the watch. Its reply may become the stream of other watches, so it outlasts the context of this one.
func (m *member) request(watching context.Context, w *call) (*http.Response, error) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(watching))
	detach := context.AfterFunc(m.ctx, cancel)
	reply, _, err := m.client.send(ctx, m.client.nodes[m.node], w)

	fromNode := err == nil && (&answer{header: reply.Header}).fromNode()
	switch {
	case fromNode && reply.StatusCode == http.StatusOK && reply.Header.Get("Content-Type") == sharedwatch.ContentType:
		go func() {
			defer cancel()
			defer detach()
			m.distribute(reply, cancel)
		}()
	case fromNode && reply.StatusCode == http.StatusNoContent:
		_ = reply.Body.Close()
		detach()
		cancel()
	default: // an error, a refusal, or the ordinary watch of a node that shares no streams
		detach()
		context.AfterFunc(watching, cancel)
		if m.leave(io.EOF) == errMoved && err != nil { // the end of the share has cancelled the request
			err = errMoved
		}
		return reply, err
	}

	header := reply.Header.Clone()
	header.Del("Content-Encoding")
	return &http.Response{StatusCode: http.StatusOK, Header: header, Body: m}, nil
}

func (m *member) Read(b []byte) (int, error) {
	m.arrived.L.Lock()
	defer m.arrived.L.Unlock()
	for m.backlog.Len() == 0 && m.err == nil {
		m.arrived.Wait()
	}
	if m.backlog.Len() == 0 {
		return 0, m.err
	}

	n, _ := m.backlog.Read(b)
	if m.backlog.Len() == 0 && m.backlog.Cap() > 2*len(b) { // an idle watch keeps little memory
		m.backlog = bytes.Buffer{}
	}
	return n, nil
}

// afterSilence calls `silent` once the stream of the member has sent nothing for the time `limit`. The frames of other watches count too,
// because on a slow link this one can wait much longer for its turn.
func (m *member) afterSilence(limit time.Duration, silent func()) (timer *time.Timer) {
	m.arrived.L.Lock()
	defer m.arrived.L.Unlock()
	limit += m.stagger()
	timer = time.AfterFunc(limit, func() {
		m.arrived.L.Lock()
		defer m.arrived.L.Unlock()
		switch {
		case m.err != nil:
		case m.from != nil && time.Since(m.from.movedAt) < limit:
			timer.Reset(limit - time.Since(m.from.movedAt))
		default:
			silent()
		}
	})
	return timer
}

// stagger is for a simulation, in which Go would order the watches of a failed stream at random.
func (m *member) stagger() time.Duration { return time.Duration(m.number % 1000) }

func (m *member) Close() error {
	m.leave(errLeft)
	time.Sleep(m.stagger())
	return nil
}

// leave ends the watch, and drops its backlog. It returns the first cause that the watch has ended with.
func (m *member) leave(cause error) error {
	m.arrived.L.Lock()
	defer m.arrived.L.Unlock()
	m.backlog = bytes.Buffer{}
	gotNothing := m.from == nil && m.err == nil && cause != io.EOF // its deadline may be too short to notice the silence
	if cause == errSilent || gotNothing {
		m.retire()
	}
	m.end(cause)
	return m.err
}

// end removes the member from its share. Unless the cause is io.EOF, the node may still have the watch. The caller must hold the lock.
func (m *member) end(cause error) {
	if m.err != nil {
		return
	}
	m.err = cause
	m.arrived.Signal()
	delete(m.members, m.number)

	switch {
	case len(m.members) == 0:
		m.retire()
		m.cancel()
	case cause != io.EOF && m.from != nil: // otherwise its first frame will show where it is
		m.noteStray(m.from, m.number)
	}
}

// retire makes later watches use another name, because a node may keep a stream that the client has lost. The caller must hold the lock.
func (s *share) retire() {
	if s.client.shares.current[s.shareKey] == s {
		delete(s.client.shares.current, s.shareKey)
	}
}

// distribute passes the frames of a stream to their members, until the stream ends.
func (s *share) distribute(reply *http.Response, cancel context.CancelFunc) {
	defer func() { _ = reply.Body.Close() }()
	body, err := decoded(reply)
	frames := bufio.NewReaderSize(body, 16<<10)
	from := &inflow{servedBy: (&answer{header: reply.Header}).servedBy(), cancel: cancel, strays: map[uint64]bool{}}

	var number uint64
	var content []byte
	for err == nil {
		number, content, err = sharedwatch.ReadFrame(frames, content)
		if err == nil {
			s.pass(from, number, content)
		}
	}

	s.client.shares.mu.Lock()
	defer s.client.shares.mu.Unlock()
	s.closeInflow(from, err)
}

// closeInflow ends a stream, and its members with this cause. The caller must hold the lock.
func (s *share) closeInflow(from *inflow, cause error) {
	if from.closed != nil {
		return
	}
	from.closed = cause
	from.cancel()

	isBroken := cause != io.EOF // a stream also ends after its last watch, and a watch that comes later gets a new one
	if isBroken {
		s.retire()
	}
	for _, m := range s.members {
		if m.from == from || m.from == nil && isBroken {
			m.end(cause)
		}
	}
}

func (s *share) pass(from *inflow, number uint64, content []byte) {
	s.client.shares.mu.Lock()
	defer s.client.shares.mu.Unlock()
	from.movedAt = time.Now()
	m := s.members[number]
	isStray := m == nil || m.from != nil && m.from != from

	switch {
	case from.closed != nil: // the frame was in a buffer
	case isStray && len(content) == 0:
		delete(from.strays, number)
	case isStray:
		s.noteStray(from, number)
	case len(content) == 0:
		m.end(io.EOF)
	case m.backlog.Len()+len(content) > backlogMax:
		m.end(errBacklog)
	default:
		m.from = from
		m.backlog.Write(content)
		m.arrived.Signal()
	}
}
