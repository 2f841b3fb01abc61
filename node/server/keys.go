package server

import (
	"net/http"
	"strconv"
	"sync/atomic"

	"golang.org/x/sync/semaphore"

	"raftlab/node"
	"raftlab/node/kv"
	"raftlab/raft"
)

// keyHandler serves clients that read and write keys.
type keyHandler struct {
	*shared
	inFlight    atomic.Int64 // running requests
	inFlightMax int64
	largeValues *semaphore.Weighted // limits the bytes of large values that requests hold in memory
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
	if k.inFlight.Add(1) > k.inFlightMax {
		k.inFlight.Add(-1)
		k.fail(x, tooMany("too many requests are under way at this node; slow down and try again"))
		return false
	}
	return true
}

// release ends a request that admit has counted, and releases its memory for a large value.
func (k *keyHandler) release(x *exchange) {
	k.inFlight.Add(-1)
	if x.reserved > 0 {
		k.largeValues.Release(x.reserved)
	}
}

// awaitRead waits until this node may serve a read. Unless consistency=stale is set, the read must be linearizable. This node must
// also have applied the entry at min_index. If `answered` is true, awaitRead has already replied with a redirect.
func (k *keyHandler) awaitRead(x *exchange, p parameters) (answered bool, f *failure) {
	if p.stale && k.node.Status().Outdated != "" {
		return false, isOutdated(k.node.Status().Outdated)
	}
	if !p.stale && k.redirects(x, p) {
		return true, k.sendToLeader(x)
	}
	if p.stale && p.minIndex == 0 {
		return false, nil
	}
	ctx, cancel := k.deadline(x, p)
	defer cancel()
	if !p.stale {
		if _, err := k.node.ReadIndex(ctx); err != nil {
			return false, readFailed(err)
		}
	}
	if p.minIndex > 0 {
		if err := k.node.WaitApplied(ctx, p.minIndex); err != nil {
			f := readFailed(err)
			if f.code == "timeout" {
				f = unavailable("behind", "this node has applied only the entries up to index %d, but min_index is %d; try again, or ask another node", k.store.Applied(), p.minIndex)
			}
			return false, f
		}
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
	setPosition(h, at.Index, at.Term, status.LeaderAddress)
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
	k.readPosition(x, p, at)
	h := x.Header()
	if ok {
		h["Etag"] = []string{etag(item.ModIndex)}
	}
	switch {
	case matchFails(x.r.Header, ok, item.ModIndex):
		return conditionFailed(ok, item.ModIndex)
	case !ok:
		return refuse(http.StatusNotFound, "key_not_found", "no such key")
	case notModified(x.r.Header, item.ModIndex):
		x.WriteHeader(http.StatusNotModified)
		return nil
	}
	if len(item.Value) >= largeValue { // a client that reads slowly must not keep others out; the store shares the value, so it needs no memory
		k.inFlight.Add(-1)
		defer k.inFlight.Add(1)
	}
	k.sendBody(x, http.StatusOK, item.ContentType, item.Value)
	return nil
}

// conditionFailed returns the reply to a request if its If-Match or If-None-Match does not hold.
func conditionFailed(exists bool, current raft.Index) *failure {
	if !exists {
		return refuse(http.StatusPreconditionFailed, "condition_failed", "the condition does not hold: the key does not exist")
	}
	return refuse(http.StatusPreconditionFailed, "condition_failed", "the condition does not hold: the ETag of the key is now \"%d\"", current)
}

type listReply struct {
	Keys []listedKey `json:"keys"`
	// Next is the last key of this page. To get the next page, the client sends Next in the query parameter "after". Next is
	// empty on the last page.
	Next  string     `json:"next,omitempty"`
	Index raft.Index `json:"index"`
}

// listedKey does not contain the value, because the values of one page could take a gigabyte.
type listedKey struct {
	Key         string `json:"key"`
	ETag        string `json:"etag"`
	Size        int    `json:"size"`
	ContentType string `json:"content_type"`
}

// list serves GET /v1/kv: sorted keys, in pages. Each page is consistent, but the store may change between pages.
func (k *keyHandler) list(x *exchange) *failure {
	if !k.admit(x) {
		return nil
	}
	defer k.inFlight.Add(-1)
	p, f := parseParameters(x.r, listParameters...)
	if f != nil {
		return f
	}
	if answered, f := k.awaitRead(x, p); f != nil || answered {
		return f
	}
	page, more, at := k.store.List(p.prefix, p.after, p.limit)
	reply := listReply{Keys: make([]listedKey, len(page)), Index: at.Index}
	for i, e := range page {
		reply.Keys[i] = listedKey{Key: e.Key, ETag: etag(e.Item.ModIndex), Size: len(e.Item.Value), ContentType: e.Item.ContentType}
	}
	if more {
		reply.Next = page[len(page)-1].Key
	}
	k.readPosition(x, p, at)
	k.json(x, http.StatusOK, reply)
	return nil
}
