package client

import (
	"context"
	"encoding/json/v2"
	"math"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"raftlab/node/internal/putbatch"
)

// An HTTP request costs the client and the node several times more than a small read or write. So while a client has a few calls of Get or
// Put under way, further ones share a request. Only their attempts are merged: each call judges its own answer and retries by itself, and
// each write keeps its own idempotency key and log entry.

const (
	// turnsMax is the number of requests of one kind from which further attempts are merged.
	turnsMax = 2
	// turnWaitMax is how long a merged request waits for one of those to end, so that a slow network costs no second round trip.
	turnWaitMax = 2 * time.Millisecond
	// partsMax is the number of operations that fit into a request.
	partsMax = 128
	// partBytesMax is the size of a value from which merging gains nothing, because JSON costs more than a request of its own.
	partBytesMax = 4 << 10
	// patienceMin is the patience below which an attempt has no time to wait for others.
	patienceMin = 100 * time.Millisecond
	// mergePause is how long attempts go alone after a node has refused a merged request, as one before 0.4.0 does with writes.
	mergePause = time.Second
)

// merger merges the attempts of one kind of call.
type merger struct {
	path, list string                         // the route, and the field of its body that has the parts
	encode     func(*call) any                // returns the part for a call
	split      func(*answer) ([]answer, bool) // returns the answer to each part, and whether merging has paid off

	turns    chan struct{} // has an element for each request that is under way
	pausedAt atomic.Pointer[time.Time]

	mu   sync.Mutex
	open map[peers]*merged // take further parts
}

// peers are the attempts that may share a request: those at one node, whose patience differs by less than a fifth. The request has the
// longest patience among them, so a short deadline ends no other attempt, and still leaves its call time for another node.
type peers struct{ node, patienceClass int }

func peersOf(node int, patience time.Duration) peers {
	return peers{node, int(4 * math.Log2(float64(patience)))}
}

// merged is a request with the attempts of several calls.
type merged struct {
	peers
	cancel  context.CancelFunc // for the last call that gives up
	waiting int                // calls; guarded by merger.mu

	// merger.mu guards these fields while the request is open.
	body     []byte
	parts    int
	patience time.Duration

	done    chan struct{} // the fields below are valid
	answers []answer      // nil unless the node has served the request
	unclear int32         // as `sent` of Client.attempt, but without a connection on which the node has refused the request
	err     error
}

// attempt is Client.attempt for a call that can be merged.
func (g *merger) attempt(ctx context.Context, c *Client, node int, w *call, patience time.Duration) (*answer, int32, error) {
	select {
	case g.turns <- struct{}{}:
		defer func() { <-g.turns }()
		return c.attemptAlone(ctx, node, w, patience)
	default:
	}

	paused := g.pausedAt.Load()
	if paused != nil && time.Since(*paused) < mergePause || patience < patienceMin || len(w.body) > partBytesMax || ctx.Err() != nil {
		return c.attemptAlone(ctx, node, w, patience)
	}
	part, err := json.Marshal(g.encode(w))
	if err != nil { // the key is not UTF-8, which the node will say
		return c.attemptAlone(ctx, node, w, patience)
	}

	m, place := g.join(c, node, part, patience)
	select {
	case <-m.done:
	case <-ctx.Done():
		g.leave(m)
		return nil, 1, context.Cause(ctx)
	}
	if c.config.Random != nil {
		time.Sleep(time.Duration(place)) // in a simulation, Go would order the calls that go on together at random
	}

	switch {
	case m.err != nil:
		return nil, m.unclear, m.err
	case m.answers != nil:
		return &m.answers[place], m.unclear, nil
	}
	a, sent, err := c.attemptAlone(ctx, node, w, patience)
	return a, sent + 2*m.unclear, err // more than one, because this answer says nothing about the merged request
}

// join adds a part to the open request, or to a new one. No request grows large, because it would then wait for uploads at the node.
func (g *merger) join(c *Client, node int, part []byte, patience time.Duration) (m *merged, place int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	alike := peersOf(node, patience)
	m = g.open[alike]
	if m == nil || m.parts == partsMax || len(m.body)+len(part)+len("]}") >= linkBytesPerSecond {
		ctx, cancel := context.WithCancel(context.Background())
		m = &merged{peers: alike, cancel: cancel, body: []byte(`{"` + g.list + `":[`), done: make(chan struct{})}
		g.open[alike] = m
		go g.send(ctx, c, m)
	}

	m.body = append(append(m.body, part...), ',')
	m.patience = max(m.patience, patience)
	m.waiting++
	m.parts++
	return m, m.parts - 1
}

// leave ends a request after its last call has given up.
func (g *merger) leave(m *merged) {
	g.mu.Lock()
	defer g.mu.Unlock()
	m.waiting--
	if m.waiting == 0 {
		g.seal(m)
		m.cancel()
	}
}

// seal lets no further part join a request. The caller must hold the lock.
func (g *merger) seal(m *merged) {
	if g.open[m.peers] == m {
		delete(g.open, m.peers)
	}
}

func (g *merger) send(ctx context.Context, c *Client, m *merged) {
	defer close(m.done)
	defer m.cancel()
	select {
	case g.turns <- struct{}{}:
		defer func() { <-g.turns }()
	case <-time.After(turnWaitMax):
	}
	g.mu.Lock()
	g.seal(m)
	g.mu.Unlock()

	w := &call{method: http.MethodPost, path: g.path, body: append(m.body[:len(m.body)-len(",")], "]}"...), contentType: "application/json"}
	var a *answer
	a, m.unclear, m.err = c.attemptAlone(ctx, m.node, w, m.patience)
	if m.err != nil {
		return
	}

	answers, paidOff := g.split(a)
	isServed := a.fromNode() && !a.fromOtherCluster && len(answers) == m.parts
	if isServed {
		m.answers = answers
	} else if !a.mayTakeEffect() {
		m.unclear--
	}
	if !isServed || !paidOff {
		g.pausedAt.Store(new(time.Now()))
	}
}

// newReads merges calls of Get into a transaction, which is as linearizable as they are: it is sent after each of them has begun.
func newReads() *merger {
	encode := func(w *call) any { return txnFields{Get: &w.storeKey} }
	return &merger{path: "/v1/txn", list: "then", encode: encode, split: splitReads, turns: make(chan struct{}, turnsMax), open: map[peers]*merged{}}
}

var keyNotFound = []byte(`{"error":"key_not_found","message":"no such key"}`)

func splitReads(whole *answer) (answers []answer, paidOff bool) {
	var reply struct {
		Results []struct {
			storedValue
			Existed bool
		}
	}
	if json.Unmarshal(whole.body, &reply, json.MatchCaseInsensitiveNames(true)) != nil {
		return nil, false
	}

	answers = make([]answer, len(reply.Results))
	for i, result := range reply.Results {
		answers[i] = answer{status: http.StatusNotFound, header: whole.header, body: keyNotFound, node: whole.node}
		if result.Existed {
			answers[i].status = http.StatusOK
			answers[i].merged = new(result.value())
		}
	}
	return answers, len(whole.body) <= len(answers)*partBytesMax
}

// newPuts merges calls of Put into POST /v1/batch.
func newPuts() *merger {
	return &merger{path: "/v1/batch", list: "puts", encode: encodePut, split: splitPuts, turns: make(chan struct{}, turnsMax), open: map[peers]*merged{}}
}

func encodePut(w *call) any {
	put := putbatch.Put{Key: w.storeKey, Query: w.query.Encode(), Headers: map[string]string{}, Value: w.body}
	w.setHeaders(func(name, value string) { put.Headers[name] = value })
	return put
}

func splitPuts(whole *answer) (answers []answer, paidOff bool) {
	var reply putbatch.Reply
	if json.Unmarshal(whole.body, &reply) != nil {
		return nil, false
	}

	answers = make([]answer, len(reply.Results))
	for i, result := range reply.Results {
		stored := &Value{Version: Version(result.Version)}
		answers[i] = answer{status: result.Status, header: whole.header, body: result.Error, node: whole.node, merged: stored}
	}
	return answers, true
}
