package server

import (
	"context"
	"math"
	"net/http"
	"sync/atomic"
	"time"
	"unicode/utf8"

	"golang.org/x/sync/semaphore"

	"raftlab/node"
	"raftlab/node/internal/audit"
)

// A large reply needs memory and a connection until its client has read it. Each kind of large reply has a replyBudget, so that slow
// clients keep neither writes nor other kinds of reads out. Within a kind, a slow client loses its connection when other clients wait; see pace.go.

// replyBudget limits the large replies of one kind.
type replyBudget struct {
	memory   *semaphore.Weighted
	bytesMax int64
	bytesMin int64 // every reply reserves at least this, so that a third of requestsMax remains for waiting requests

	requests    atomic.Int64 // that have memory or wait for it
	requestsMax int64
	waiting     atomic.Int64
}

func newReplyBudget(bytes, requests int) *replyBudget {
	b := &replyBudget{memory: semaphore.NewWeighted(int64(bytes)), bytesMax: int64(bytes), requestsMax: int64(max(requests, 3))}
	b.bytesMin = b.bytesMax / (b.requestsMax * 2 / 3)
	return b
}

// charge returns what a reply of this size reserves. A reply that is larger than the budget gets all of it.
func (b *replyBudget) charge(size int) int64 { return min(max(int64(size), b.bytesMin), b.bytesMax) }

// reservation is the part of a replyBudget that one request has.
type reservation struct {
	budget *replyBudget // nil if the request has none
	bytes  int64
}

func (r *reservation) covers(size int) bool {
	return size < largeValue || r.budget != nil && r.budget.charge(size) <= r.bytes
}

func (r *reservation) release() {
	if r.budget != nil {
		r.budget.memory.Release(r.bytes)
		r.budget.requests.Add(-1)
		*r = reservation{}
	}
}

// tryReserve reserves memory for a reply, or enlarges the reservation, if that needs no wait.
func (r *reservation) tryReserve(b *replyBudget, size int) bool {
	more := max(0, b.charge(size)-r.bytes)
	if more > 0 && !b.memory.TryAcquire(more) {
		return false
	}
	if r.budget == nil {
		b.requests.Add(1)
	}
	r.budget, r.bytes = b, r.bytes+more
	return true
}

// reserveReply waits for the memory of a reply. The request first gives back what it has, or two requests could wait for each other.
func (k *keyHandler) reserveReply(x *exchange, p parameters, b *replyBudget, size int) *failure {
	audit.Want(x, b, b.charge(size), b.bytesMax)
	if x.reply.tryReserve(b, size) {
		return nil
	}
	x.reply.release()
	k.inFlight.Add(-1)
	defer k.inFlight.Add(1)
	if b.requests.Add(1) <= b.requestsMax {
		ctx, cancel := k.deadline(x, p)
		defer cancel()
		if b.await(ctx, b.charge(size)) {
			x.reply = reservation{b, b.charge(size)}
			return nil
		}
	}
	b.requests.Add(-1)
	return turnAway(x, tooManyReplies)
}

func (b *replyBudget) await(ctx context.Context, bytes int64) bool {
	b.waiting.Add(1)
	defer b.waiting.Add(-1)
	return b.memory.Acquire(ctx, bytes) == nil
}

// admitBuild refuses a request before the node spends time on its large reply, if the budget has no place or the client has given up. An
// overloaded node finds many such requests in its backlog, and would never catch up if it built their replies.
func (b *replyBudget) admitBuild(x *exchange) *failure {
	audit.Want(x, b, b.bytesMin, b.bytesMax)
	if b.requests.Load() >= b.requestsMax {
		return turnAway(x, tooManyReplies)
	}
	if x.conn != nil {
		if silent, gone := look(x.conn.raw); gone && silent > slowMax {
			return refusal(node.ErrAbandoned)
		}
	}
	return nil
}

const tooManyReplies = "nothing was done: this node is sending too many large responses; slow down and try again"

// turnAway refuses a request of a kind that has used up its share, and frees its connection for other kinds.
func turnAway(x *exchange, message string) *failure {
	x.Header()["Connection"] = []string{"close"}
	return tooMany("%s", message)
}

// sendBuilt sends a reply that was built for this request. A large reply does not keep the memory for requests, unless the budget has no
// room. The write is done by then, so the node cannot refuse it, and gives the client only the time `patience`.
func (k *keyHandler) sendBuilt(x *exchange, b *replyBudget, body []byte) {
	k.sendBuiltWithStatus(x, b, http.StatusOK, body)
}

func (k *keyHandler) sendBuiltWithStatus(x *exchange, b *replyBudget, status int, body []byte) {
	if len(body) < largeValue {
		k.sendBody(x, status, typeJSON, body)
		return
	}
	audit.Want(x, b, b.charge(len(body)), b.bytesMax)
	audit.Hold(x, audit.Replies, min(int64(len(body)), b.bytesMax), (k.lists.bytesMax+k.results.bytesMax)*3/2)

	// A reservation is an estimate, without field names and perhaps without base64, and it cannot grow while other requests wait.
	fits := x.reply.tryReserve(b, len(body)) || int64(len(body)) <= x.reply.bytes*3/2
	if fits {
		k.releaseBody(x)
	}
	k.sendReply(x, status, typeJSON, body, func() bool { return fits })
}

// sendReply sends a large reply. The node closes the connection if the client falls behind while other replies wait,
// or if mayStay returns false.
func (k *keyHandler) sendReply(x *exchange, status int, contentType string, body []byte, mayStay func() bool) {
	k.inFlight.Add(-1)
	defer k.inFlight.Add(1)
	if x.conn != nil && !x.conn.limited.Swap(true) {
		limitUnsent(x.conn.raw, largeValue)
	}
	// All progress counts: the receive buffer of a client can take most of a reply at once, and then nothing while the client reads it.
	pace := watchPace(math.MaxInt64,
		func(behind bool) bool { return mayStay() && (!behind || x.reply.budget.waiting.Load() == 0) },
		func() { http.NewResponseController(x).SetWriteDeadline(time.Now()) }, // fails only in tests, as in limitRead
	)
	defer pace.stop()
	if sendHeader(x, status, contentType, len(body)) {
		pace.write(x, body)
	}
}

// quotedSize returns about the length of a text in JSON, in which a control character takes six bytes. Other data is sent in base64.
func quotedSize[T string | []byte](text T) int {
	size := len(text)
	extra := &escapeBytes
	for ; len(text) >= 8; text = text[8:] { // nearly twice as fast as the loop below, and a listing measures every value
		size += int(extra[text[0]] + extra[text[1]] + extra[text[2]] + extra[text[3]] + extra[text[4]] + extra[text[5]] + extra[text[6]] + extra[text[7]])
	}
	for i := range len(text) {
		size += int(extra[text[i]])
	}
	return size
}

// escapeBytes has what each byte adds to a text in JSON. Half of the bytes beyond ASCII count, for base64 and for escaped characters.
var escapeBytes = func() (extra [256]uint8) {
	for c := range extra {
		switch {
		case c == '"', c == '\\', c == '\n':
			extra[c] = 1
		case c < ' ', c == '<', c == '>', c == '&':
			extra[c] = 5
		case c >= utf8.RuneSelf:
			extra[c] = uint8(c % 2)
		}
	}
	return extra
}()
