package client

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	mathrand "math/rand/v2"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"slices"
	"strconv"
	"sync/atomic"
	"time"
)

// call is a request, which may need several attempts.
type call struct {
	method, path string
	query        url.Values
	body         []byte
	contentType  string
	key          string // idempotency key of a write, the same for all attempts
	since        uint64 // for Idempotency-Since: index of an entry that was applied before the first attempt
	conditions   []Condition
}

// answer is a reply that the client has read completely.
type answer struct {
	status int
	header http.Header
	body   []byte
}

func (a *answer) version() Version { return versionOf(a.header.Get("Etag")) }

// replyBytesMax is larger than every reply. The reply to a PUT of 1 MiB of text can have 6 MiB, because it contains the value as
// an escaped JSON string.
const replyBytesMax = 16 << 20

// The wait between two attempts doubles each time, and has a random part.
const (
	waitMin = 20 * time.Millisecond
	waitMax = 500 * time.Millisecond
)

// The cluster refuses a write with this error code if it may have forgotten the idempotency key of the write. The cluster
// remembers only the last 10,000 idempotency keys.
const forgotten = "idempotency_key_forgotten"

// sendWrite sends a write with a new idempotency key, and the highest log index that the client has seen. If this index is old,
// the cluster refuses the write, because it may have forgotten an earlier write with the same key. The refusal contains the
// current index. sendWrite then sends the write again with this index and a new key.
func (c *Client) sendWrite(ctx context.Context, w *call) (*answer, error) {
	if len(w.conditions) > 1 || slices.Contains(w.conditions, Condition{}) {
		return nil, &Error{Message: "a write accepts only one condition, from IfVersion or IfAbsent; for several conditions, use Txn"}
	}
	for {
		w.key = rand.Text()
		a, err := c.retry(ctx, w)
		var e *Error
		if !errors.As(err, &e) || e.Code != forgotten || e.Unknown || c.seen.Load() == w.since {
			return a, err
		}
	}
}

// indexAgeMax is the age from which the client asks for a new index before a write. With an old index, the cluster refuses each attempt. If
// the answer to one of them is lost, the client cannot tell that it was refused, and the outcome stays unknown.
const indexAgeMax = time.Second

// attemptWrite makes an attempt of a write that cannot have taken effect yet, so it may still choose its Idempotency-Since. If the index of
// the client is old, attemptWrite first reads a new one. If the node fails to serve this read, it does not get the write.
func (c *Client) attemptWrite(ctx context.Context, node string, w *call) (a *answer, sent int32, err error) {
	if at := c.seenAt.Load(); at == nil || time.Since(*at) > indexAgeMax {
		a, _, err = c.attempt(ctx, node, &call{method: http.MethodGet, path: "/v1/kv", query: url.Values{"limit": {"1"}}})
		if err != nil || a.status >= 500 || a.status == http.StatusTemporaryRedirect {
			return a, 0, err
		}
	}
	w.since = c.seen.Load()
	return c.attempt(ctx, node, w)
}

// retry sends a request, and repeats it until an answer is final or the context ends.
func (c *Client) retry(ctx context.Context, w *call) (*answer, error) {
	unknown, wait := false, waitMin
	for {
		at, attempt := c.next.Load(), c.attempt
		if w.key != "" && !unknown {
			attempt = c.attemptWrite
		}
		a, sent, err := attempt(ctx, c.nodes[at], w)
		unknown = unknown || w.key != "" && sent > 1
		if err == nil {
			err = a.err()
		}
		c.chooseNode(ctx, at, a)
		unknown = unknown || w.key != "" && sent > 0 && (a == nil || a.mayTakeEffect())
		if a != nil && a.isFinal(err) {
			return a, withOutcome(err, unknown && !a.refusesTxn())
		}
		if !pause(ctx, &wait) {
			return nil, gaveUp(ctx, a, err, unknown)
		}
	}
}

// pause waits before the next attempt, and doubles the wait. It returns false if the context ends first.
func pause(ctx context.Context, wait *time.Duration) bool {
	select {
	case <-time.After(*wait/2 + mathrand.N(*wait/2)):
		*wait = min(2**wait, waitMax)
		return true
	case <-ctx.Done():
		return false
	}
}

// withOutcome sets Error.Unknown if a write was refused but an earlier attempt may have taken effect. It does not change
// an error with a cause, such as ErrCondition. This error is the answer of the state machine, which gives every attempt of a write the
// same answer, so earlier attempts were refused too.
func withOutcome(err error, unknown bool) error {
	var e *Error
	if errors.As(err, &e) && e.cause == nil {
		e.Unknown = e.Unknown || unknown
	}
	return err
}

func gaveUp(ctx context.Context, a *answer, err error, unknown bool) error {
	e := &Error{Unknown: unknown, cause: ctx.Err(), Message: fmt.Sprintf("%v: no answer; last error: %v", ctx.Err(), err)}
	var last *Error
	if a != nil && errors.As(err, &last) {
		e.Status, e.Code = last.Status, last.Code
		e.Message = fmt.Sprintf("%v: no node carried out the request; last reply: %s", ctx.Err(), last.Message)
	}
	return e
}

// attempt sends the request to one node. sent is the number of connections that carried the request. It can exceed 1, because
// http.Transport repeats a request with an idempotency key if the node closes the connection without a reply. The node may have
// received the request on every connection, but attempt returns only the answer from the last one.
func (c *Client) attempt(ctx context.Context, node string, w *call) (a *answer, sent int32, err error) {
	ctx, cancel := context.WithTimeout(ctx, c.config.Attempt)
	defer cancel()
	var connected atomic.Int32 // the transport may call GotConn in another goroutine
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { connected.Add(1) }})
	request, err := c.newRequest(ctx, node, w)
	if err != nil {
		return nil, 0, err
	}
	reply, err := c.http.Do(request)
	if err != nil {
		return nil, connected.Load(), err
	}
	defer func() { _ = reply.Body.Close() }()
	body, err := io.ReadAll(io.LimitReader(reply.Body, replyBytesMax))
	a = &answer{reply.StatusCode, reply.Header, body}
	// The body of a successful PUT only repeats the value, and a busy node does not wait until a slow client has read it.
	if stored := w.method == http.MethodPut && a.status == http.StatusOK && a.fromNode(); err != nil && !stored {
		return nil, connected.Load(), err
	}
	c.recordIndex(reply.Header.Get("Raft-Index"), reply.Header.Get("Idempotent-Replayed") != "")
	return a, connected.Load(), nil
}

func (c *Client) newRequest(ctx context.Context, node string, w *call) (*http.Request, error) {
	query := url.Values{"timeout": {c.config.Attempt.String()}}
	for name, values := range w.query {
		query[name] = values
	}
	request, err := http.NewRequestWithContext(ctx, w.method, c.scheme+"://"+node+w.path+"?"+query.Encode(), bytes.NewReader(w.body))
	if err != nil {
		return nil, err
	}
	request.Header.Set("Sec-Raftlab", "1") // see transport.HeaderProgram
	if c.config.Token != "" {
		request.Header.Set("Authorization", "Bearer "+c.config.Token)
	}
	if w.key != "" {
		request.Header.Set("Idempotency-Key", w.key)
		request.Header.Set("Idempotency-Since", strconv.FormatUint(w.since, 10))
	}
	if w.contentType != "" {
		request.Header.Set("Content-Type", w.contentType)
	}
	for _, condition := range w.conditions {
		request.Header.Set(condition.header, condition.value)
	}
	return request, nil
}

// recordIndex stores the index in c.seen if it is the highest so far. A replayed answer has the old index of the first attempt.
func (c *Client) recordIndex(index string, replayed bool) {
	n, err := strconv.ParseUint(index, 10, 64)
	if err != nil { // the answer has no Raft-Index
		return
	}
	for seen := c.seen.Load(); seen < n && !c.seen.CompareAndSwap(seen, n); seen = c.seen.Load() {
	}
	if !replayed {
		now := time.Now()
		c.seenAt.Store(&now)
	}
}

// fromNode reports whether raftd sent the answer. A status code from any other program proves nothing: a proxy may reply
// 408 or 503 although it has forwarded the request.
func (a *answer) fromNode() bool { return a.header.Get("Raft-Served-By") != "" }

func (a *answer) err() error {
	e := &Error{Status: a.status, Code: "http_" + strconv.Itoa(a.status)}
	if !a.fromNode() {
		e.Message = fmt.Sprintf("the reply is not from raftd: %d %s", a.status, http.StatusText(a.status))
		return e
	}
	if a.status == http.StatusOK {
		return nil
	}
	e.Message = http.StatusText(a.status)
	if leader := a.header.Get("Raft-Leader"); a.status == http.StatusTemporaryRedirect {
		e.Message = fmt.Sprintf("the node redirects clients to the leader, %s; add every node to Config.Nodes, with an address that this client can reach", leader)
	}
	var body struct{ Error, Message string }
	if json.Unmarshal(a.body, &body) == nil && body.Error != "" {
		e.Code, e.Message = body.Error, body.Message
	}
	switch {
	case e.Code == "key_not_found":
		e.cause = ErrNotFound
	case a.status == http.StatusPreconditionFailed:
		e.cause = ErrCondition
	}
	return e
}

// isFinal reports whether a retry is useless, because the request succeeded, is invalid, or was refused by the state machine. A proxy
// replies 408, 425, 429 or 499 because of its own load, timeouts or connections, so the same request can succeed later.
func (a *answer) isFinal(err error) bool {
	switch a.status {
	case http.StatusOK:
		return a.fromNode()
	case http.StatusConflict:
		var e *Error
		return errors.As(err, &e) && e.Code == forgotten || a.refusesTxn()
	case http.StatusNotFound:
		return !a.lacksRoute(err)
	case http.StatusRequestTimeout, http.StatusTooEarly, http.StatusTooManyRequests, statusClientClosedRequest:
		return false
	}
	return a.status >= 400 && a.status < 500
}

// lacksRoute reports whether the node runs an older release, which does not know the route. During an upgrade, another node can be newer.
func (a *answer) lacksRoute(err error) bool {
	var e *Error
	return a.status == http.StatusNotFound && a.fromNode() && errors.As(err, &e) && e.Code == "not_found"
}

// refusesTxn reports whether the state machine has refused a transaction, for the size of its reads or for an add. It gives every attempt this
// answer.
func (a *answer) refusesTxn() bool {
	var e *Error
	refused := a.status == http.StatusRequestEntityTooLarge || a.status == http.StatusConflict && errors.As(a.err(), &e) && e.Code == "not_a_number"
	return refused && a.fromNode() && a.header.Get("Raft-Index") != ""
}

const statusClientClosedRequest = 499 // of nginx

// mayTakeEffect reports whether a write with this answer may have taken effect, or may still take effect. Only a node can say that it
// has refused a write.
func (a *answer) mayTakeEffect() bool {
	refused := a.status >= 400 && a.status < 500 || a.status == http.StatusTemporaryRedirect || a.status == http.StatusServiceUnavailable
	return !refused || !a.fromNode()
}

// chooseNode chooses the node for the next attempt: the leader that the answer names, or after a failure the next node in the
// client's list. If several calls fail at the same node, they all continue with the same next node.
//
// chooseNode ignores a leader that is not in the list, because perhaps only the other nodes can reach its address. For this
// client, the same address could even belong to another cluster. chooseNode also ignores a leader that has failed to answer this
// client within the last silentTime.
func (c *Client) chooseNode(ctx context.Context, asked uint32, a *answer) {
	if errors.Is(ctx.Err(), context.Canceled) {
		return // the caller has canceled the call, so a missing answer proves nothing
	}
	if a == nil {
		now := time.Now()
		c.silent[asked].Store(&now)
	} else if a.fromNode() {
		c.silent[asked].Store(nil)
		leader := slices.Index(c.nodes, a.header.Get("Raft-Leader"))
		if leader >= 0 && (uint32(leader) != asked || a.status == http.StatusOK) && !c.isSilent(leader) {
			c.next.Store(uint32(leader))
			return
		}
		if a.status < 500 && a.status != http.StatusTemporaryRedirect && !a.lacksRoute(a.err()) {
			return
		}
	}
	c.next.CompareAndSwap(asked, (asked+1)%uint32(len(c.nodes)))
}

const silentTime = time.Minute

func (c *Client) isSilent(node int) bool {
	since := c.silent[node].Load()
	return since != nil && time.Since(*since) < silentTime
}
