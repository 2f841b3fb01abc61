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

	"raftlab/internal/sleep"
	"raftlab/node/internal/sharedwatch"
)

// The watches of a client at one address share a stream; package sharedwatch describes it. Each watch reads its own bytes as if they came
// from a connection of its own, so it keeps its own cursor, and resumes by itself.

const (
	// backlogMax is how many bytes of a watch may wait for its loop. The stream waits for no watch, so one with more moves to a connection of
	// its own, where it can take its time.
	backlogMax = 256 << 10
	// A request ends at most endedMax watches, which have left within endDelay.
	endedMax = 256
	endDelay = 10*time.Millisecond + 53
	// endAgainAfter is the time after which a watch that has left, and still gets bytes, is ended again. A proxy may have chosen another node.
	endAgainAfter = time.Second
)

var errBacklog = errors.New("the watch has fallen behind its shared stream")

// shares has the share that new watches join at each address.
type shares struct {
	mu      sync.Mutex // also guards the fields of each share and member
	current map[int]*share
	watches uint64 // so far
}

// share is the watches that use one name for their stream. Behind a load balancer, it has a stream from each node.
type share struct {
	client *Client
	node   int
	name   string
	ctx    context.Context // of its requests and streams; ends with the last member
	cancel context.CancelFunc

	members map[uint64]*member
	left    []uint64 // watches that the node must end; not empty while endLeft runs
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
	movedAt time.Time            // when its last frame arrived
	strays  map[uint64]time.Time // watches without a member, and when each was last told to end
}

func (all *shares) join(c *Client, node int) *member {
	all.mu.Lock()
	defer all.mu.Unlock()
	s := all.current[node]
	if s == nil {
		s = &share{client: c, node: node, name: c.random.name(), members: map[uint64]*member{}}
		s.ctx, s.cancel = context.WithCancel(context.Background())
		all.current[node] = s
	}

	all.watches++
	m := &member{share: s, number: all.watches}
	m.arrived.L = &all.mu
	s.members[m.number] = m
	return m
}

// sendShared is send for a watch. The reply has the status and the body of an ordinary watch, and ends with the context.
func (c *Client) sendShared(ctx context.Context, node int, w call) (*http.Response, error) {
	m := c.shares.join(c, node)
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
			m.distribute(reply)
		}()
	case fromNode && reply.StatusCode == http.StatusNoContent:
		_ = reply.Body.Close()
		detach()
		cancel()
	default: // an error, a refusal, or the ordinary watch of a node that shares no streams
		detach()
		context.AfterFunc(watching, cancel)
		m.leave(io.EOF)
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

// leave ends the watch, and drops its backlog.
func (m *member) leave(cause error) {
	m.arrived.L.Lock()
	defer m.arrived.L.Unlock()
	m.backlog = bytes.Buffer{}
	gotNothing := m.from == nil && m.err == nil && cause != io.EOF // its deadline may be too short to notice the silence
	if cause == errSilent || gotNothing {
		m.retire()
	}
	m.end(cause)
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
	case cause != io.EOF:
		m.endAtNode(m.number)
	}
}

// retire makes later watches use another name, because a node may keep a stream that the client has lost. The caller must hold the lock.
func (s *share) retire() {
	if s.client.shares.current[s.node] == s {
		delete(s.client.shares.current, s.node)
	}
}

// distribute passes the frames of a stream to their members, until the stream ends.
func (s *share) distribute(reply *http.Response) {
	defer func() { _ = reply.Body.Close() }()
	body, err := decoded(reply)
	frames := bufio.NewReaderSize(body, 16<<10)
	from := &inflow{strays: map[uint64]time.Time{}}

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
	isBroken := err != io.EOF // a stream also ends after its last watch, and a watch that comes later gets a new one
	if isBroken {
		s.retire()
	}
	for _, m := range s.members {
		if m.from == from || m.from == nil && isBroken {
			m.end(err)
		}
	}
}

func (s *share) pass(from *inflow, number uint64, content []byte) {
	s.client.shares.mu.Lock()
	defer s.client.shares.mu.Unlock()
	from.movedAt = time.Now()
	strays := from.strays
	m := s.members[number]
	isStray := m == nil || m.from != nil && m.from != from

	switch {
	case isStray && len(content) == 0:
		delete(strays, number)
	case isStray && strays[number].IsZero(): // probably sent before the node was told
		strays[number] = time.Now()
	case isStray && time.Since(strays[number]) > endAgainAfter:
		strays[number] = time.Now()
		s.endAtNode(number)
	case isStray:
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

// endAtNode soon tells the node to end a watch. The caller must hold the lock.
func (s *share) endAtNode(number uint64) {
	s.left = append(s.left, number)
	if len(s.left) == 1 {
		go s.endLeft()
	}
}

// endLeft ends the watches in share.left. It ignores failures, because a watch that goes on shows itself in the stream.
func (s *share) endLeft() {
	c := s.client
	for more := true; more && sleep.For(s.ctx, endDelay); {
		c.shares.mu.Lock()
		numbers := s.left[:min(len(s.left), endedMax)]
		c.shares.mu.Unlock()

		header := http.Header{sharedwatch.Header: {sharedwatch.FormatHeader(s.name, numbers...)}}
		_, _, _ = c.attempt(s.ctx, s.node, &call{method: http.MethodDelete, path: "/v1/watch", header: header}, c.config.Attempt)

		c.shares.mu.Lock()
		s.left = s.left[len(numbers):]
		more = len(s.left) > 0
		c.shares.mu.Unlock()
	}
}
