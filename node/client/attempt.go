package client

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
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
	header       http.Header
	body         []byte
	upload       *upload // set by sendLarge
	contentType  string
	key          string // idempotency key of a write, the same for all attempts
	since        uint64 // for Idempotency-Since: index of an entry that was applied before the first attempt; 0 sends none
	overtaken    bool   // other clients make the cluster forget every index before this write arrives; see attemptOvertaken
	conditions   []Condition
	hurries      bool // the first attempts get only a part of Config.Attempt
	tokenRefused bool // by a node, in an earlier attempt

	storeKey string // a key that the call needs the right to read; empty if it needs all keys
	mayMerge bool   // the call is a Get of storeKey

	firstNode *uint32 // if not nil, the first attempt goes to this node instead of Client.next

	// within, if not zero, is a deadline for all attempts, except one that waits for a ready node; see awaitReady.
	within time.Duration

	sentAt time.Time // no later than the attempt that has taken effect
}

func (w *call) checkConditions() error {
	if len(w.conditions) > 1 || slices.Contains(w.conditions, Condition{}) {
		return &Error{Message: "a write takes only one condition, IfVersion or IfAbsent; use Txn for more"}
	}
	return nil
}

// replyBytesMax is larger than every reply. The reply to a PUT of 1 MiB of text can have 6 MiB, because it contains the value as
// an escaped JSON string.
const replyBytesMax = 16 << 20

// The wait between two attempts doubles each time, and has a random part.
const (
	waitMin = 20 * time.Millisecond
	waitMax = 500 * time.Millisecond
)

// The cluster refuses a write with this error code if it may have forgotten the idempotency key of the write, or has got the write
// with another token.
const forgotten = "idempotency_key_forgotten"

// The cluster refuses a write with this error code if another write has used its idempotency key.
const reused = "idempotency_key_reused"

// sendWrite sends a write with a new idempotency key, and the highest log index that the client has seen. If this index is old,
// the cluster refuses the write, because it may have forgotten an earlier write with the same key. The refusal contains the
// current index. sendWrite then sends the write again with this index and a new key.
func (c *Client) sendWrite(ctx context.Context, w *call) (*answer, error) {
	err := w.checkConditions()
	if err != nil {
		return nil, err
	}
	for refusals := 1; ; refusals++ {
		w.key = c.random.name()
		a, err := c.retry(ctx, w)
		var e *Error
		if !errors.As(err, &e) || e.Code != forgotten || e.Unknown || c.seen.Load() == w.since {
			return a, err
		}
		if w.overtaken { // only a repetition gets this refusal, as from a proxy
			return a, outcomeIs(err, true)
		}
		w.overtaken = w.isLarge() || refusals > 1
	}
}

// attemptOvertaken makes an attempt of a write that takes longer to arrive than the cluster remembers idempotency keys. It sends no
// Idempotency-Since, so the cluster would not recognise it for ever, and no other attempt may take effect beside it. If its outcome is
// unknown, the later attempts therefore have the oldest index, which the cluster has already forgotten: they can only fetch the stored answer.
func (c *Client) attemptOvertaken(ctx context.Context, node int, w *call, patience time.Duration) (a *answer, sent int32, err error) {
	w.since = 0
	defer func() { w.since = 1 }()
	return c.attempt(ctx, node, w, patience)
}

// indexAgeMax is the age from which the client asks for a new index before a write. With an old index, the cluster refuses each attempt. If
// the answer to one of them is lost, the client cannot tell that it was refused, and the outcome stays unknown.
const indexAgeMax = time.Second

// attemptWrite makes an attempt of a write that cannot have taken effect yet, so it may still choose its Idempotency-Since. If the index of
// the client is old, attemptWrite first reads a new one. If the node fails to serve this read, it does not get the write.
//
// After a refused token, the write will probably fail. It then goes only to nodes, because another program would make its outcome unknown.
func (c *Client) attemptWrite(ctx context.Context, node int, w *call, patience time.Duration) (a *answer, sent int32, err error) {
	if at := c.seenAt.Load(); at == nil || time.Since(*at) > indexAgeMax || w.tokenRefused {
		a, _, err = c.attempt(ctx, node, w.indexRead(), patience)
		if err != nil || a.status >= 500 || a.status == http.StatusTemporaryRedirect {
			return a, 0, err
		}

		// After 403, the write goes to the node all the same, because only its own refusal names the right that it lacks.
		isUnauthorized := a.fromNode() && a.status == http.StatusUnauthorized
		if isUnauthorized || w.tokenRefused && !a.fromNode() {
			return a, 0, nil
		}
	}
	w.since, w.sentAt = c.seen.Load(), time.Now()
	if w.overtaken {
		return c.attemptOvertaken(ctx, node, w, patience)
	}
	return c.attempt(ctx, node, w, patience)
}

// indexRead returns a read that tells a write the current index, and costs the cluster nothing else. It names a key of the write, because
// the right to write a key includes the right to read it. Its condition keeps the value out of the reply.
func (w *call) indexRead() *call {
	return &call{method: http.MethodGet, path: keyPath(cmp.Or(w.storeKey, "any")), header: http.Header{"If-None-Match": {"*"}}}
}

// retry sends a request, and repeats it until an answer is final or the context ends.
func (c *Client) retry(ctx context.Context, w *call) (*answer, error) {
	caller := ctx
	if w.within > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, w.within)
		defer cancel()
	}

	unknown, wait := false, waitMin
	patience := c.patience(ctx, w)
	addresses := round{addresses: len(c.nodes)}
	var full shortage
	var late int // attempts that have run out of time
	for {
		began := time.Now()
		last := try{err: c.findCluster(ctx, patience)}
		if hasCode(last.err, clustersDiffer) {
			return nil, withOutcome(last.err, unknown)
		}

		if last.err == nil {
			began = time.Now()
			at := addresses.pick(*cmp.Or(w.firstNode, new(c.next.Load())))
			w.firstNode = nil
			var mayTakeEffect bool
			last, mayTakeEffect = c.tryAt(caller, at, w, w.limit(ctx, patience), unknown)
			unknown = unknown || mayTakeEffect

			if last.answer == nil && isOver(ctx) { // an earlier answer of this address tells more
				last = addresses.mostTelling(last)
				return nil, gaveUp(ctx, last.answer, last.err, unknown)
			}
			if full.isFinal(ctx, last.err, time.Since(began)) {
				return last.answer, withOutcome(last.err, unknown)
			}
			if end, over := addresses.judge(at, last.answer, last.err); over {
				c.needed.Store(int64(time.Since(began)))
				return end.answer, withOutcome(end.err, unknown && !end.answer.refusesTxn())
			}
		}

		if took := time.Since(began); took >= patience {
			c.needed.Store(int64(took))
			late++
			patience = c.nextPatience(patience, late)
		}

		goesOnAtOnce := last.refused() && addresses.isAfterRefusal() && ctx.Err() == nil
		if !goesOnAtOnce && !c.pause(ctx, &wait) {
			last = addresses.mostTelling(last)
			return nil, gaveUp(ctx, last.answer, last.err, unknown)
		}
	}
}

// limit shortens the patience of an attempt to the rest of call.within, which is the deadline of the context.
func (w *call) limit(ctx context.Context, patience time.Duration) time.Duration {
	if w.within == 0 {
		return patience
	}
	deadline, _ := ctx.Deadline()
	return min(patience, time.Until(deadline))
}

// isOver reports whether a context has ended, and waits for that if its deadline has come. An attempt whose patience was cut to this deadline
// ends by another timer of the same time. Go orders the two at random, and a simulation would not repeat.
func isOver(ctx context.Context) bool {
	if deadline, limited := ctx.Deadline(); limited && time.Until(deadline) <= 0 && ctx.Done() != nil {
		<-ctx.Done()
	}
	return ctx.Err() != nil
}

// shortage decides how long a call repeats a write that the cluster refuses for a full disk or memory.
type shortage struct {
	since time.Time // of the first such refusal
}

// shortageMax is enough for a leader to compact its log, or to hand over to a node with free space.
const shortageMax = 3 * time.Second

// isFinal reports whether the error of an attempt is such a refusal, and ends the call. The deadline must not cut a further attempt, which
// would make the outcome unknown.
func (s *shortage) isFinal(ctx context.Context, err error, took time.Duration) bool {
	if !hasCode(err, "disk_full") && !hasCode(err, "memory_full") {
		return false
	}
	if s.since.IsZero() {
		s.since = time.Now()
	}

	deadline, limited := ctx.Deadline()
	mayBeCut := limited && time.Until(deadline) < 2*(took+waitMax)
	return mayBeCut || time.Since(s.since) >= shortageMax
}

// patience returns the silence that ends the first attempt of a call. Each node gets a share of a short deadline, so that one that hangs leaves
// time for the others. But on a slow network no share may be enough, so an attempt gets twice the time that the last one has needed.
func (c *Client) patience(ctx context.Context, w *call) time.Duration {
	patience := c.config.Attempt
	if w.hurries {
		patience /= 4
	}

	deadline, limited := ctx.Deadline()
	if !limited || len(c.nodes) == 1 {
		return patience
	}
	share := time.Until(deadline) / time.Duration(len(c.nodes))
	return min(patience, max(share, 2*time.Duration(c.needed.Load())))
}

// nextPatience returns the patience after `late` attempts of a call have run out of time. While only a minority of the nodes may hang, short
// attempts soon reach another one. After that, the whole cluster is slow, as with slow disks, and no number of short attempts gets an answer.
func (c *Client) nextPatience(last time.Duration, late int) time.Duration {
	clusterIsSlow := last >= c.config.Attempt && late > len(c.nodes)/2
	if clusterIsSlow {
		return c.slowAttempt
	}
	return min(2*last, c.config.Attempt)
}

// tryAt makes one attempt of a call, and reports whether this attempt of a write may take effect. `unknown` tells the same about the
// earlier ones.
func (c *Client) tryAt(ctx context.Context, at uint32, w *call, patience time.Duration, unknown bool) (t try, mayTakeEffect bool) {
	attempt := c.attempt
	if w.key != "" && !unknown {
		attempt = c.attemptWrite
	}
	if w.key == "" { // each attempt takes effect by itself
		w.sentAt = time.Now()
	}

	a, sent, err := attempt(ctx, int(at), w, patience)
	if err == nil {
		err = a.err()
	}
	c.chooseNode(ctx, at, a)
	w.tokenRefused = w.tokenRefused || a != nil && a.refusesCaller()

	unclear := sent > 1 || sent > 0 && (a == nil || a.mayTakeEffect())
	return try{answer: a, err: err}, w.key != "" && unclear
}

// pause waits before the next attempt, and doubles the wait. It returns false if the context ends first.
func (c *Client) pause(ctx context.Context, wait *time.Duration) bool {
	select {
	case <-time.After(*wait/2 + time.Duration(c.random.below(int64(*wait/2)))):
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

// outcomeIs sets Error.Unknown for a call that consists of several requests.
func outcomeIs(err error, unknown bool) error {
	if e, ok := errors.AsType[*Error](err); ok {
		e.Unknown = unknown
	}
	return err
}

func gaveUp(ctx context.Context, a *answer, err error, unknown bool) error {
	e := &Error{Unknown: unknown, cause: ctx.Err(), Message: fmt.Sprintf("%v: no response; last error: %v", ctx.Err(), err)}
	var last *Error
	if a != nil && errors.As(err, &last) {
		e.Status, e.Code = last.Status, last.Code
		e.Message = fmt.Sprintf("%v: no node executed the request; last response: %s", ctx.Err(), last.Message)
	}
	return e
}

// attempt sends the request to one node. sent is the number of connections that carried the request. It can exceed 1, because
// http.Transport repeats a request with an idempotency key if the node closes the connection without a reply. The node may have
// received the request on every connection, but attempt returns only the answer from the last one.
//
// The attempt ends when the node has been silent for the time `patience`; but see awaitReady.
func (c *Client) attempt(ctx context.Context, node int, w *call, patience time.Duration) (a *answer, sent int32, err error) {
	if w.mayMerge {
		return c.reads.attempt(ctx, c, node, w, patience)
	}
	return c.attemptAlone(ctx, node, w, patience)
}

func (c *Client) attemptAlone(ctx context.Context, node int, w *call, patience time.Duration) (a *answer, sent int32, err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	silence := time.AfterFunc(patience, func() { cancel(errSilent) })
	defer silence.Stop()
	answered := c.awaitReady(node, patience, silence)

	var connected atomic.Int32 // the transport may call GotConn in another goroutine
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { connected.Add(1) }})

	var reply *http.Response
	var refusals int32
	if w.isLarge() {
		reply, refusals, err = c.sendLarge(ctx, node, *w, patience, func() { silence.Reset(patience) })
	} else {
		reply, refusals, err = c.send(ctx, c.nodes[node], w)
	}
	answered()
	sent = connected.Load() - refusals
	if err != nil {
		return nil, sent, err
	}
	defer func() { _ = reply.Body.Close() }()

	// The body of a successful PUT only repeats the value, so it gets no more time, and may break off.
	a = &answer{status: reply.StatusCode, header: reply.Header, node: uint32(node)}
	stored := w.method == http.MethodPut && a.status == http.StatusOK && a.fromNode()
	body, err := decoded(reply)
	if a.fromNode() && !stored {
		body = impatientReader{body, silence, patience}
	}
	if err == nil {
		a.body, err = readBody(body, reply)
	}
	if err != nil && !stored {
		return nil, sent, err
	}

	c.noteCluster(a)
	if !a.fromOtherCluster {
		c.recordIndex(reply.Header.Get("Raft-Index"), reply.Header.Get("Idempotent-Replayed") != "")
	}
	return a, sent, nil
}

// readBody reads the decoded body of a reply. A small one of known length needs a single allocation.
func readBody(body io.Reader, reply *http.Response) ([]byte, error) {
	isSmall := reply.ContentLength >= 0 && reply.ContentLength <= 64<<10
	if !isSmall || reply.Header.Get("Content-Encoding") != "" {
		return io.ReadAll(io.LimitReader(body, replyBytesMax))
	}

	content := make([]byte, reply.ContentLength)
	_, err := io.ReadFull(body, content) // net/http notices the end with the last byte, and reuses the connection
	return content, err
}

// decoded returns the body of a reply. The client asks for no compression, because proxies then change or remove the ETag.
func decoded(reply *http.Response) (io.Reader, error) {
	if reply.Body == http.NoBody { // a 304 may name the coding of the value that it omits
		return reply.Body, nil
	}

	switch coding := reply.Header.Get("Content-Encoding"); coding {
	case "", "identity":
		return reply.Body, nil
	case "gzip":
		return gzip.NewReader(reply.Body)
	default:
		return nil, fmt.Errorf("a proxy compressed the response with %q, which the client did not request", coding)
	}
}

func timeoutParameter(limit time.Duration) string {
	return "timeout=" + url.QueryEscape(limit.String())
}

// isProgram is the value of transport.HeaderProgram. Requests can share it, because net/http doesn't modify it.
var isProgram = []string{"1"}

func (c *Client) newRequest(ctx context.Context, node string, w *call, token string) (*http.Request, error) {
	timeout := c.timeoutParameter
	if w.isLarge() {
		timeout = timeoutParameter(attemptMax) // a node reads the whole body within this time
	}
	query := timeout
	if len(w.query) > 0 {
		query = w.query.Encode() + "&" + timeout
	}

	var body io.Reader
	if len(w.body) > 0 {
		body = bytes.NewReader(w.body)
	}
	request, err := http.NewRequestWithContext(ctx, w.method, c.scheme+"://"+node+w.path+"?"+query, body)
	if err != nil {
		return nil, err
	}
	if w.upload != nil {
		w.upload.track(request)
	}

	w.setHeaders(request.Header)
	request.Header["Sec-Raftlab"] = isProgram
	if token != "" {
		request.Header.Set("Authorization", "Bearer "+token)
	}
	if cluster := c.clusterName(); cluster != "" {
		request.Header.Set(headerCluster, cluster)
	}
	return request, nil
}

// setHeaders sets the headers that belong to the call, and not to the client.
func (w *call) setHeaders(h http.Header) {
	maps.Copy(h, w.header)
	if w.key != "" {
		h.Set("Idempotency-Key", w.key)
	}
	if w.since != 0 {
		h.Set("Idempotency-Since", strconv.FormatUint(w.since, 10))
	}
	if w.contentType != "" {
		h.Set("Content-Type", w.contentType)
	}
	for _, condition := range w.conditions {
		h.Set(condition.header, condition.value)
	}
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

// chooseNode chooses the node for the next attempt: the leader that the answer names, or after a failure the next node in the
// client's list. If several calls fail at the same node, they all continue with the same next node.
//
// chooseNode ignores a leader that is not in the list, because perhaps only the other nodes can reach its address. For this
// client, the same address could even belong to another cluster. chooseNode also ignores a leader that has failed to answer this
// client within the last silentTime, or has refused the token.
func (c *Client) chooseNode(ctx context.Context, asked uint32, a *answer) {
	if errors.Is(ctx.Err(), context.Canceled) {
		return // the caller has canceled the call, so a missing answer proves nothing
	}
	if a == nil || a.fromOtherCluster {
		now := time.Now()
		c.silent[asked].Store(&now)
	} else if a.fromNode() {
		c.silent[asked].Store(nil)
		leader := slices.Index(c.nodes, a.header.Get("Raft-Leader"))
		unfit := a.refusesCaller()
		if unfit {
			c.unfit[asked].Store(new(time.Now()))
		}
		if leader >= 0 && (uint32(leader) != asked || a.status == http.StatusOK) && !recent(&c.silent[leader]) && !recent(&c.unfit[leader]) {
			c.next.Store(uint32(leader))
			return
		}
		if a.status < 500 && a.status != http.StatusTemporaryRedirect && !unfit {
			return
		}
	}
	c.next.CompareAndSwap(asked, (asked+1)%uint32(len(c.nodes)))
}

const silentTime = time.Minute

func recent(since *atomic.Pointer[time.Time]) bool {
	t := since.Load()
	return t != nil && time.Since(*t) < silentTime
}

// silentLast returns the indexes of all nodes, beginning at `from`. Nodes that have lately failed to answer come last.
func (c *Client) silentLast(from int) []int {
	var answering, silent []int
	for i := range c.nodes {
		node := (from + i) % len(c.nodes)
		if recent(&c.silent[node]) {
			silent = append(silent, node)
		} else {
			answering = append(answering, node)
		}
	}
	return append(answering, silent...)
}
