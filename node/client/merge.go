package client

import (
	"context"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"math"
	"net/http"
	"net/url"
	"sync"
	"sync/atomic"
	"time"

	"raftlab/node/internal/mergedread"
)

// An HTTP request costs the client and the node several times more than a small read. So while a client has a few calls of Get under way,
// further ones share a request; see package mergedread. It is as linearizable as they are, because it is sent after each of them has begun.
// Only attempts are merged: each call judges its own answer and retries by itself.
//
// Writes are never merged. A node drops a write whose caller has closed its connection, and couldn't if other callers kept it open.

const (
	// turnsMax is the number of running reads from which further attempts are merged.
	turnsMax = 2
	// turnWaitMax is how long a merged request waits for one of those to end, so that a slow network costs no second round trip.
	turnWaitMax = 2 * time.Millisecond
	// partsMax is the number of operations that fit into a request.
	partsMax = 128
	// resultFieldsBytes is about the size of a result without its key and its value.
	resultFieldsBytes = 120
	// patienceMin is the patience below which an attempt has no time to wait for others.
	patienceMin = 100 * time.Millisecond
	// mergePause is how long attempts go alone after a merged request has failed where a single one might not.
	mergePause = time.Second
)

// merger merges the attempts of Get.
type merger struct {
	turns    chan struct{} // has an element for each request that is under way
	pausedAt atomic.Pointer[time.Time]
	// valueBytes is a moving average of the sizes of recent values. A request takes only the parts whose values will probably fit into its
	// reply, because each omitted one costs its caller a second round trip.
	valueBytes atomic.Int64

	mu   sync.Mutex
	open map[peers]*merged // take further parts
}

func newMerger() *merger {
	g := &merger{turns: make(chan struct{}, turnsMax), open: map[peers]*merged{}}
	g.valueBytes.Store(mergedread.ValueBytesMax / 4)
	return g
}

// noteValue updates merger.valueBytes. It doesn't matter if a concurrent update is lost.
func (g *merger) noteValue(data []byte) {
	size := int64(min(len(data), mergedread.ValueBytesMax))
	g.valueBytes.Store((15*g.valueBytes.Load() + size) / 16)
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
	body       []byte
	parts      int
	replyBytes int // an estimate
	patience   time.Duration

	done    chan struct{} // the fields below are valid
	answers []*answer     // for each part; nil if the part needs a request of its own
	err     error
}

// attempt is Client.attempt for a Get.
func (g *merger) attempt(ctx context.Context, c *Client, node int, w *call, patience time.Duration) (*answer, int32, error) {
	select {
	case g.turns <- struct{}{}:
		defer func() { <-g.turns }()
		return c.attemptAlone(ctx, node, w, patience)
	default:
	}

	paused := g.pausedAt.Load()
	isPaused := paused != nil && time.Since(*paused) < mergePause
	valuesAreLarge := g.valueBytes.Load() > mergedread.ValueBytesMax*3/4
	key, err := jsontext.AppendQuote(nil, w.storeKey) // fails unless the key is UTF-8, which the node will say
	if isPaused || valuesAreLarge || patience < patienceMin || err != nil || ctx.Err() != nil {
		return c.attemptAlone(ctx, node, w, patience)
	}

	m, place := g.join(c, node, key, patience)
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
		return nil, 1, m.err
	case m.answers[place] != nil:
		return m.answers[place], 1, nil
	}
	return c.attemptAlone(ctx, node, w, patience)
}

// join adds the get of a quoted key to the open request, or to a new one. The request is smaller than its reply, so it never waits for
// uploads at the node.
func (g *merger) join(c *Client, node int, key []byte, patience time.Duration) (m *merged, place int) {
	resultBytes := resultFieldsBytes + len(key) + int(g.valueBytes.Load())*4/3 // in base64
	alike := peersOf(node, patience)

	g.mu.Lock()
	defer g.mu.Unlock()
	m = g.open[alike]
	if m == nil || m.parts == partsMax || m.replyBytes+resultBytes > mergedread.ReplyBytesMax {
		ctx, cancel := context.WithCancel(context.Background())
		m = &merged{peers: alike, cancel: cancel, body: []byte(`{"then":[`), done: make(chan struct{})}
		g.open[alike] = m
		go g.send(ctx, c, m)
	}

	m.body = append(m.body, `{"get":`...)
	m.body = append(append(m.body, key...), "},"...)
	m.replyBytes += resultBytes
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

var (
	mergedQuery = url.Values{mergedread.Parameter: {"true"}}
	// repeatable makes net/http repeat a POST like a GET if its idle connection turns out to be closed. It sends no such header.
	repeatable = http.Header{"Idempotency-Key": nil}
)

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

	body := append(m.body[:len(m.body)-len(",")], "]}"...)
	w := &call{method: http.MethodPost, path: "/v1/txn", query: mergedQuery, header: repeatable, body: body, contentType: "application/json"}
	var whole *answer
	whole, _, m.err = c.attemptAlone(ctx, m.node, w, m.patience)

	m.answers = make([]*answer, m.parts)
	isAnswered := m.err == nil && split(whole, m.answers)
	if !isAnswered && ctx.Err() == nil {
		// The cause may be one forbidden key, an old node, or a proxy that passes only GET.
		g.pausedAt.Store(new(time.Now()))
	}
}

var keyNotFound = []byte(`{"error":"key_not_found","message":"no such key"}`)

// split sets the answer that each part would have got alone, except for omitted values. It returns false if the whole answer doesn't tell.
func split(whole *answer, parts []*answer) bool {
	if !whole.fromNode() {
		return false
	}

	// These answers depend on no key. To get them again alone, the calls would wait for the node a second time.
	servesNoRead := whole.status >= 500 || whole.status == http.StatusTooManyRequests || whole.status == http.StatusTemporaryRedirect
	if servesNoRead || whole.fromOtherCluster {
		for i := range parts {
			parts[i] = whole
		}
		return true
	}

	var reply struct {
		Results []struct {
			storedValue
			Existed bool `json:"existed"`
			Omitted bool `json:"omitted"`
		} `json:"results"`
	}
	if json.Unmarshal(whole.body, &reply) != nil || len(reply.Results) != len(parts) {
		return false
	}

	for i, result := range reply.Results {
		switch {
		case result.Omitted:
		case result.Existed:
			parts[i] = &answer{status: http.StatusOK, header: whole.header, node: whole.node, merged: new(result.value())}
		default:
			parts[i] = &answer{status: http.StatusNotFound, header: whole.header, node: whole.node, body: keyNotFound}
		}
	}
	return true
}
