package server

import (
	"regexp"
	"sync/atomic"

	"golang.org/x/sync/semaphore"

	"raftlab/node/internal/audit"
	"raftlab/node/internal/kv"
)

// bodyBudget limits the memory for the large bodies of one kind of request.
type bodyBudget struct {
	memory   *semaphore.Weighted
	bytesMax int64
	waiting  atomic.Int64 // requests that wait for memory
}

func newBodyBudget(bytes int) *bodyBudget {
	return &bodyBudget{memory: semaphore.NewWeighted(int64(bytes)), bytesMax: int64(bytes)}
}

// These match only the names of fields, because a quote inside a JSON string is escaped.
var (
	renewField = regexp.MustCompile(`"renew"\s*:\s*"`)
	valueField = regexp.MustCompile(`"(value|base64)"\s*:\s*"`)
)

// budgetFor chooses the budget of a large body by its beginning. A transaction that renews many keys with long names is large too. It has
// its own budget, because the keys would expire while it waited for slow uploads.
func (k *keyHandler) budgetFor(x *exchange, beginning []byte) *bodyBudget {
	if x.route == txnPath && renewField.Match(beginning) && !valueField.Match(beginning) {
		return k.renewals
	}
	return k.uploads
}

// reserveMemory reserves memory for a large value, and waits while other requests have reserved too much. keyHandler.serve
// releases the memory after the reply.
func (k *keyHandler) reserveMemory(x *exchange, p parameters) *failure {
	bytes := x.r.ContentLength
	if bytes < 0 {
		bytes = kv.ValueBytesMax
	}
	audit.Want(x, x.bodies, bytes, x.bodies.bytesMax)
	if !x.bodies.memory.TryAcquire(bytes) {
		ctx, cancel := k.deadline(x, p)
		defer cancel()
		x.bodies.waiting.Add(1)
		defer x.bodies.waiting.Add(-1)
		if x.bodies.memory.Acquire(ctx, bytes) != nil {
			return tooMany("nothing was done: this node is receiving too many large values; slow down and try again")
		}
	}
	x.reserved = bytes
	limitRead(x, p.timeout) // a new deadline, because the client could not send the body while the request waited
	return nil
}
