package server

import (
	"cmp"
	"fmt"
	"net/http"
	"strconv"
	"strings"

	"raftlab/node/internal/kv"
	"raftlab/raft"
)

type deletedReply struct {
	Status  string `json:"status"`
	Deleted *int   `json:"deleted"`        // null in the reply to a retry if the cluster no longer has the result
	Kept    int    `json:"kept,omitempty"` // keys of locks
}

// deletePrefix serves DELETE /v1/kv, as a transaction with one step.
func (k *keyHandler) deletePrefix(x *exchange) *failure {
	if !k.admit(x) {
		return nil
	}
	defer k.release(x)

	c := kv.Command{Op: kv.DeletePrefix} // only for the headers
	p, f := prepareWrite(x, &c)
	if f == nil {
		f = x.rights.permit(writeKeys, p.prefix)
	}
	switch {
	case f != nil:
		return f
	case p.prefix == "" && !p.all:
		return refuse(http.StatusBadRequest, "bad_parameter", "nothing was deleted, because the prefix is missing or empty; give one, as in prefix=app/, or send all=true to delete all keys")
	case p.prefix != "" && p.all:
		return refuse(http.StatusBadRequest, "bad_parameter", "nothing was deleted, because all=true means all keys and contradicts the prefix; leave out one of them")
	case c.IfMatch != 0 || c.IfExists || c.IfNoneMatch:
		return refuse(http.StatusBadRequest, "bad_condition", "a prefix has no ETag, so its deletion does not accept If-Match and If-None-Match; use delete_prefix in a transaction with conditions")
	case x.r.ContentLength != 0:
		return refuse(http.StatusBadRequest, "bad_body", "the deletion of a prefix has no body; put its parameters into the query")
	case k.redirects(x, p):
		return k.sendToLeader(x, p)
	}

	t := kv.Txn{Then: []kv.Step{{Op: kv.DeletePrefix, Key: p.prefix}}}
	command, err := encodeTxn(&t, c, 0)
	if err != nil {
		panic(fmt.Sprintf("server: invalid deletion of a prefix: %v", err)) // impossible, because the request was checked
	}
	applied, result, f := k.propose(x, kv.DeletePrefix.String(), command, p)
	if f == nil {
		f = k.replyHead(x, applied, result)
	}
	if f != nil {
		return f
	}

	reply := deletedReply{Status: "ok"}
	if !result.Txn.Forgotten {
		reply.Deleted, reply.Kept = &result.Txn.Steps[0].Deleted, result.Txn.Steps[0].Kept
	}
	k.sendBody(x, http.StatusOK, typeJSON, jsonLine(reply))
	return nil
}

type countReply struct {
	Count int        `json:"count"`
	Index raft.Index `json:"index"`
}

// checkCount refuses the parameters of a page beside the parameter count, which would ignore them.
func checkCount(r *http.Request, p parameters) *failure {
	if p.count && (p.after != "" || p.delimiter != "" || p.values || r.URL.Query().Has("limit")) {
		return refuse(http.StatusBadRequest, "bad_parameter", "count tells the number of all keys with the prefix, so it cannot be combined with after, delimiter, limit or values")
	}
	return nil
}

// countKeys answers a list with the parameter count. The node must be ready for the read.
func (k *keyHandler) countKeys(x *exchange, p parameters) *failure {
	count, at := k.store.Count(p.prefix)
	if k.store.Unloaded(at) {
		return isLoading
	}
	if f := k.checkUnchanged(p, "", at); f != nil {
		return f
	}

	k.readPosition(x, p, at)
	k.sendBody(x, http.StatusOK, typeJSON, jsonLine(countReply{Count: count, Index: cmp.Or(p.at, at.Index)}))
	return nil
}

// headerTreeSize has the number of keys with the prefix of a list. A node sends it with a first page, and a client may repeat it beside the
// parameter at. The node then needs no history of changes to see that the tree is the same, so writes to other keys cannot end the list.
const headerTreeSize = "Raft-Tree-Size"

// checkPage is checkUnchanged for a page of a list. It can raise the index of the reply, which saves the next page a walk over the tree.
func (k *keyHandler) checkPage(x *exchange, p parameters, reply *listReply, now kv.Position) *failure {
	if p.at == 0 && reply.Next != "" {
		size, counted := k.store.Count(p.prefix)
		sameState := counted.Index >= now.Index && k.checkUnchanged(parameters{prefix: p.prefix, at: now.Index}, "", counted) == nil
		if sameState {
			x.setHeader(headerTreeSize, strconv.Itoa(size))
		}
	}

	changed := k.checkUnchanged(p, reply.Next, now)
	if changed == nil {
		return nil
	}

	size, err := strconv.Atoi(x.r.Header.Get(headerTreeSize))
	if err != nil {
		return changed
	}

	// The view is newer than the page, which may have a key that has come and gone.
	view, sincePage := k.store.View(), p
	sincePage.at = now.Index
	if k.checkUnchanged(sincePage, reply.Next, view.At) != nil || !isSameTree(view, p, size) {
		return changed
	}
	reply.Index = now.Index
	return nil
}

// isSameTree reports whether the keys with the prefix are those of the state that the parameter at names, when they were `size`: none is
// newer, and none is missing.
func isSameTree(view kv.View, p parameters, size int) bool {
	same := view.At.Index >= p.at // not while the store loads a snapshot
	view.Ascend(p.prefix, "", func(_ string, item *kv.Item) bool {
		size--
		same = same && item.ModIndex <= p.at
		return same
	})
	return same && size == 0
}

// checkUnchanged refuses a page that was read at `now` and may differ from the state that the parameter at names. `next` is the last name
// on the page, or empty on the last page.
func (k *keyHandler) checkUnchanged(p parameters, next string, now kv.Position) *failure {
	onPage := func(c *kv.Change) bool {
		if c.Prefix && strings.HasPrefix(p.prefix, c.Key) {
			return true
		}

		name, _ := kv.Branch(c.Key, p.prefix, p.delimiter)
		reachesPage := name > p.after || c.Prefix && strings.HasPrefix(p.after, c.Key)
		return strings.HasPrefix(c.Key, p.prefix) && reachesPage && (next == "" || name <= next)
	}

	if k.hub.Unchanged(cmp.Or(p.at, now.Index), now.Index, onPage) {
		return nil
	}
	return refuse(http.StatusConflict, "list_changed", "the keys of this page may have changed since index %d; list again from the first page, or read a watch up to synced", p.at)
}
