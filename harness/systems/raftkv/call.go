package raftkv

import (
	"bufio"
	"context"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"

	"raftlab/linearizability"
)

// call is one operation of an application, as its links see it. The Go client does not tell the log index of a result, so the call takes it
// from the wire. The checker of the history then compares what the client has returned with the state of the store at that index.
type call struct {
	app    *application
	writes bool               // only its writes have mishaps and an index, and not the reads that prepare them
	giveUp context.CancelFunc // cancels the context that the client has got
	began  time.Time

	mu       sync.Mutex
	script   script
	asked    string // the node of the latest request
	index    uint64 // of the latest answer, or of the first page of a listing
	term     uint64
	heldBack []heldRequest
	unclear  *http.Request // the first write whose effect a mishap has hidden
}

type heldRequest struct {
	*exchange
	bytes []byte
}

// doomedTimeout is the deadline of a call with a fatal mishap, which would otherwise occupy its client for the whole operation timeout.
const doomedTimeout = 150*time.Millisecond + 41

// newCall makes a call the current one, and returns the context for the Go client. The caller must call end.
func (a *application) newCall(ctx context.Context, writes bool, s script) (*call, context.Context) {
	c := &call{app: a, writes: writes, began: time.Now(), script: s}
	if s.mayFail {
		ctx, c.giveUp = context.WithTimeout(ctx, doomedTimeout)
	} else {
		ctx, c.giveUp = context.WithCancel(ctx)
	}
	a.current.Store(c)
	return c, ctx
}

// end delivers the delayed requests, now that the client has reported their outcome.
func (c *call) end(ctx context.Context) {
	c.giveUp()
	c.app.current.CompareAndSwap(c, nil)

	c.mu.Lock()
	late := c.heldBack
	c.heldBack = nil
	c.mu.Unlock()

	for _, r := range late {
		c.app.deliver(ctx, r)
	}
}

// complete adds to a result what the links have seen.
func (c *call) complete(result linearizability.Result) linearizability.Result {
	return c.withTrail(c.marked(result))
}

// marked says which node has answered, and whether a failure tells anything about it.
func (c *call) marked(result linearizability.Result) linearizability.Result {
	c.mu.Lock()
	defer c.mu.Unlock()

	if c.asked != c.app.home {
		result.ServedBy = c.asked
	}
	switch {
	case result.Outcome == linearizability.OK || result.Marks.Provoked:
	case c.script.mayFail:
		result = provoked(result)
	case len(c.app.nodes) > 1:
		result.Marks.AnyNode = true
		result.Error = "the client knows all nodes: " + result.Error
	}
	return result
}

// provoked marks a failure that the client has caused itself.
func provoked(result linearizability.Result) linearizability.Result {
	result.Marks.Provoked = true
	result.Error = "provoked by the client: " + result.Error
	return result
}

// position returns the index and the term of the call's answer, or zeros.
func (c *call) position() (index, term uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.index, c.term
}

func (c *call) holdBack(x *exchange, request []byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.heldBack = append(c.heldBack, heldRequest{x, request})
}

// refusesConnection reports whether the next attempt of the call must find no node.
func (c *call) refusesConnection(node string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()

	if c.script.peek().request != unreachable {
		return false
	}
	c.app.attempts.add(linearizability.Attempt{Node: node, Fault: c.script.next().String()})
	return true
}

func (c *call) concerns(request *http.Request) bool {
	return !c.writes || request.Method != http.MethodGet
}

// begin registers a request that is about to leave, and chooses its mishap. The client's probes and the ends of its watches belong to no call.
func (a *application) begin(node string, request *http.Request) *exchange {
	x := &exchange{request: request, node: node, sent: time.Now()}
	a.system.countRequest(request.Header.Get("Idempotency-Key"))
	a.leases.begin(x)

	c := a.current.Load()
	endsWatch := request.Method == http.MethodDelete && request.URL.Path == "/v1/watch"
	if c == nil && request.Method == http.MethodGet && request.URL.Path == "/v1/watch" {
		a.attempts.addRequest(x)
	}
	if c == nil || request.Method == http.MethodHead || endsWatch {
		return x
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	c.asked = node
	a.detours.try(node)
	if c.concerns(request) {
		x.call = c
		x.mishap = c.script.next()
		a.attempts.addRequest(x)
		c.checkRetry(x)
	}
	return x
}

// checkRetry reports a retry with a newer Idempotency-Since than an attempt that may have taken effect. The cluster executes such a retry
// again if it has forgotten the key, which no run is long enough to show.
func (c *call) checkRetry(x *exchange) {
	const key, since = "Idempotency-Key", "Idempotency-Since"
	retry := x.request
	first := c.unclear

	switch {
	case retry.Header.Get(key) == "" || retry.Method == http.MethodDelete && !c.writes: // each removal of a lock's key begins anew
	case first == nil && x.mishap.hidesEffect():
		c.unclear = retry
	case first == nil || first.Method != retry.Method || first.Header.Get(key) != retry.Header.Get(key):
	case first.Header.Get(since) == "" && retry.Header.Get(since) == "1": // an overtaken write, whose retry can only fetch the stored answer
	case first.Header.Get(since) != retry.Header.Get(since):
		c.app.report("the Go client has changed " + since + " in the retry of a write that may have taken effect")
	}
}

// observe checks the reply of a node, and notes what the client can learn from it. The body may be incomplete.
func (a *application) observe(x *exchange, reply *http.Response, body []byte) {
	a.detours.hear(x.node)
	isStandIn := x.mishap.request == dropped || x.mishap.request == delayed
	if isStandIn || x.request.Method == http.MethodHead {
		return
	}

	a.attempts.addReply(x, reply, body)
	if reply.StatusCode == http.StatusOK || int64(len(body)) == reply.ContentLength {
		a.reportNode(a.system.checkReply(reply, body))
	}
	index := a.system.noteIndex(reply)
	reachesClient := x.mishap.reply == passed || x.mishap.reply == truncated
	if !reachesClient {
		return
	}
	a.leases.observe(x, reply)

	isLaterPage := strings.Contains(x.request.URL.RawQuery, "after=")
	if x.call != nil && index > 0 && !isLaterPage {
		x.call.mu.Lock()
		defer x.call.mu.Unlock()
		x.call.index = index
		x.call.term, _ = strconv.ParseUint(reply.Header.Get("Raft-Term"), 10, 64)
	}
}

// deliver sends a delayed request, and waits for its reply.
func (a *application) deliver(ctx context.Context, r heldRequest) {
	conn, err := a.connect(ctx, r.node)
	if err != nil {
		return // a network may lose the request too
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	conn.Write(r.bytes)

	reply, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err == nil {
		a.attempts.addReply(r.exchange, reply, nil)
	}
}

// withViolation marks a result as a bug, unless the violation is empty. The outcome stays, because the history still needs it.
func withViolation(result linearizability.Result, violation string) linearizability.Result {
	if violation != "" {
		result.Bug = true
		result.Error = violation
		result.Marks = linearizability.Marks{} // they were about the error that this replaces
	}
	return result
}
