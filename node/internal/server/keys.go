package server

import (
	"cmp"
	"net/http"
	"strconv"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"raftlab/node"
	"raftlab/node/internal/audit"
	"raftlab/node/internal/kv"
	"raftlab/node/internal/lockqueue"
	"raftlab/raft"
)

// keyHandler serves clients that read and write keys.
type keyHandler struct {
	*shared
	inFlight    atomic.Int64 // running requests
	inFlightMax int64

	uploads, renewals *bodyBudget // for large bodies; see keyHandler.budgetFor

	batchedPuts    *semaphore.Weighted // limits the running PUTs of all batches, each of which needs a goroutine as a connection does
	batchedPutsMax int64

	waiting    atomic.Int64 // 1 for each watch, and readWeight for each read that waits for min_index
	waitingMax int64
	readWeight int64

	watchPatience time.Duration       // how long a watcher may read nothing
	largePieces   *semaphore.Weighted // limits the watches that write with a large buffer
	streams       *sharedStreams

	values, lists, results *replyBudget // for GET, for lists, and for writes and transactions; see replies.go
}

// newKeyHandler divides the connections, so that no kind of request can take all of them. Three sixteenths always remain for the
// requests that do not wait for long.
func newKeyHandler(common *shared, c Config) keyHandler {
	connections := cmp.Or(c.ConnectionsMax, 1<<16)
	replies := func() *replyBudget { return newReplyBudget(c.LargeValuesMax, connections/8) }
	batchedPuts := int64(max(min(connections, c.InFlightMax)/2, batchPutsMax))
	watches := max(1, int64(connections)*7/16) * int64(c.WatchesPerConnection)
	if c.WatchesMax > 0 {
		watches = min(watches, int64(c.WatchesMax))
	}
	return keyHandler{
		shared: common, inFlightMax: int64(c.InFlightMax),
		uploads: newBodyBudget(c.LargeValuesMax), renewals: newBodyBudget(kv.ValueBytesMax),
		batchedPuts: semaphore.NewWeighted(batchedPuts), batchedPutsMax: batchedPuts,
		waitingMax: watches, readWeight: min(watches, int64(c.WatchesPerConnection)),
		values: replies(), lists: replies(), results: replies(),
		watchPatience: 30 * time.Second, largePieces: semaphore.NewWeighted(int64(max(1, connections/16))),
		streams: &sharedStreams{byName: map[streamName]*watchSet{}},
	}
}

// beginWaiting adds to `waiting` if there is room.
func (k *keyHandler) beginWaiting(weight int64) bool {
	if k.waiting.Add(weight) > k.waitingMax {
		k.waiting.Add(-weight)
		return false
	}
	return true
}

// keyMethod serves one method of a key.
type keyMethod func(x *exchange, key string) *failure

// serve calls the method if the node has room for another request and the key is valid.
func (k *keyHandler) serve(x *exchange, key string, method keyMethod) {
	if !k.admit(x) {
		return
	}
	defer k.release(x)
	f := checkKey(key)
	if f == nil {
		f = method(x, key)
	}
	if f != nil {
		k.fail(x, f)
	}
}

// admit counts the request as running. If too many requests are running, or the node is shutting down, admit refuses the request.
func (k *keyHandler) admit(x *exchange) bool {
	if k.draining.Load() {
		k.fail(x, refusal(node.ErrStopped))
		return false
	}
	audit.Want(x, &k.inFlight, 1, k.inFlightMax)
	if k.inFlight.Add(1) > k.inFlightMax {
		k.inFlight.Add(-1)
		k.fail(x, tooMany("too many requests are in flight on this node; slow down and try again"))
		return false
	}
	return true
}

// release ends a request that admit has counted, and releases its memory.
func (k *keyHandler) release(x *exchange) {
	k.inFlight.Add(-1)
	k.releaseBody(x)
	x.reply.release()
}

func (k *keyHandler) releaseBody(x *exchange) {
	audit.Release(x, audit.Bodies)
	if x.reserved > 0 {
		x.bodies.memory.Release(x.reserved)
		x.reserved = 0
	}
}

// isLoading is the reply to a read while the store is empty, because it loads a snapshot.
var isLoading = unavailable("behind", "this node is loading a snapshot from the leader; retry, or try another node")

// awaitRead waits until this node may serve a read. Unless consistency=stale is set, the read must be linearizable. This node must
// also have applied the entry at min_index. If `answered` is true, awaitRead has already replied with a redirect.
func (k *keyHandler) awaitRead(x *exchange, p parameters) (answered bool, f *failure) {
	if p.stale {
		f = k.admitStale(x, p)
	}
	if f != nil {
		return false, f
	}
	if !p.stale && k.redirects(x, p) {
		return true, k.sendToLeader(x, p)
	}
	if p.stale && p.minIndex == 0 {
		return false, nil
	}
	ctx, cancel := k.deadline(x, p)
	defer cancel()
	if !p.stale {
		if x.r.Method == http.MethodGet { // a request with a body has left the limit while it was read
			audit.Hold(x, audit.Reads, 1, k.inFlightMax)
		}
		_, err := k.node.ReadIndex(ctx)
		audit.Release(x, audit.Reads)
		if err != nil {
			return false, readFailed(err)
		}
	}
	if p.minIndex > 0 {
		if p.minIndex > k.store.Applied() { // the read must not keep out the write that it waits for
			audit.Want(x, &k.waiting, k.readWeight, k.waitingMax)
			if !k.beginWaiting(k.readWeight) {
				return false, turnAway(x, "too many reads are waiting for min_index on this node; retry, or try another node")
			}
			defer k.waiting.Add(-k.readWeight)
			k.inFlight.Add(-1)
			defer k.inFlight.Add(1)
		}
		if err := k.node.WaitApplied(ctx, p.minIndex); err != nil {
			f := readFailed(err)
			if f.code == "timeout" {
				f = unavailable("behind", "this node has only applied up to index %d, but min_index is %d; retry, or try another node", k.store.Applied(), p.minIndex)
			}
			return false, f
		}
		return false, k.tokens.recheckRead(x)
	}
	return false, nil
}

var (
	linearizable = []string{"linearizable"}
	stale        = []string{"stale"}
)

// readPosition sets the headers with the log position and the consistency of a read.
func (k *keyHandler) readPosition(x *exchange, p parameters, at kv.Position) {
	status := k.node.Status()
	h := x.Header()
	setPosition(x, at.Index, at.Term, status.LeaderAddress)
	h["Raft-Consistency"] = linearizable
	if p.stale {
		h["Raft-Consistency"] = stale
		h["Raft-Last-Contact-Ms"] = []string{strconv.FormatInt(leaderContactMs(status), 10)}
	}
}

func (k *keyHandler) readKey(x *exchange, key string) *failure {
	p, f := parseParameters(x.r, readParameters...)
	if f == nil {
		f = checkReadConditions(x.r.Header)
	}
	if f != nil {
		return f
	}
	if answered, f := k.awaitRead(x, p); f != nil || answered {
		return f
	}
	item, ok, at := k.store.Get(key)
	if len(item.Value) >= largeValue && x.r.Method != http.MethodHead && !notModified(x.r.Header, item.ModIndex) {
		if f := k.reserveReply(x, p, k.values, 0); f != nil { // the store shares the value, so the reply needs only a place
			return f
		}
		item, ok, at = k.store.Get(key) // a waiting request must not keep an old value in memory
	}
	if k.store.Unloaded(at) {
		return isLoading
	}
	k.readPosition(x, p, at)
	if ok {
		x.setHeader("Etag", etag(item.ModIndex))
	}
	if item.TTL() != 0 {
		x.setHeader("Raft-Ttl-Ms", strconv.FormatInt(item.TTL().Milliseconds(), 10))
		setTimeLeft(x, k.store.TimeLeft(item))
	}
	if kv.LockToken(key, &item) != 0 {
		x.setHeader(lockqueue.HeaderLock, "true")
	}
	switch {
	case !ok: // conditions apply only to a request that would succeed without them (RFC 9110 §13.2.1)
		return refuse(http.StatusNotFound, "key_not_found", "no such key")
	case matchFails(x.r.Header, item.ModIndex):
		return conditionFailed(ok, item.ModIndex)
	case notModified(x.r.Header, item.ModIndex):
		x.WriteHeader(http.StatusNotModified)
		return nil
	}
	if x.reply.budget == nil {
		k.sendBody(x, http.StatusOK, servedType(item), item.Value)
	} else {
		k.sendValue(x, key, item)
	}
	return nil
}

// sendValue sends a large value. Once the key has another value, only the reply keeps the old one in memory, and must pay for it.
func (k *keyHandler) sendValue(x *exchange, key string, item kv.Item) {
	audit.Want(x, k.values, k.values.charge(len(item.Value)), k.values.bytesMax)
	k.sendReply(x, http.StatusOK, servedType(item), item.Value, func() bool {
		now, _, _ := k.store.Get(key)
		return now.ModIndex == item.ModIndex || x.reply.tryReserve(k.values, len(item.Value))
	})
}

// conditionFailed returns the reply to a request if its If-Match or If-None-Match does not hold.
func conditionFailed(exists bool, current raft.Index) *failure {
	if !exists {
		return refuse(http.StatusPreconditionFailed, "condition_failed", "condition failed: the key does not exist")
	}
	return refuse(http.StatusPreconditionFailed, "condition_failed", "condition failed: the key's current ETag is \"%d\"", current)
}
