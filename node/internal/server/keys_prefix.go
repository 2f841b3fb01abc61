package server

import (
	"fmt"
	"net/http"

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
		return refuse(http.StatusBadRequest, "bad_parameter", "nothing was deleted: the prefix is missing or empty; pass one, as in prefix=app/, or pass all=true to delete all keys")
	case p.prefix != "" && p.all:
		return refuse(http.StatusBadRequest, "bad_parameter", "nothing was deleted: all=true and prefix are mutually exclusive")
	case c.IfMatch != 0 || c.IfExists || c.IfNoneMatch:
		return refuse(http.StatusBadRequest, "bad_condition", "a prefix has no ETag, so If-Match and If-None-Match don't apply; use delete_prefix in a transaction with conditions")
	case x.r.ContentLength != 0:
		return refuse(http.StatusBadRequest, "bad_body", "a prefix deletion takes no body; pass its parameters in the query string")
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

// checkCount refuses the parameters of a page beside the parameter count, which would ignore them. Generated clients always send the
// default limit.
func checkCount(p parameters) *failure {
	if p.count && (p.after != "" || p.delimiter != "" || p.values || p.limit != limitDefault) {
		return refuse(http.StatusBadRequest, "bad_parameter", "count covers all keys with the prefix, so it cannot be combined with after, delimiter, limit or values")
	}
	return nil
}

// countKeys answers a list with the parameter count. The node must be ready for the read.
func (k *keyHandler) countKeys(x *exchange, p parameters) *failure {
	view, index, f := k.viewAt(x, p, listingCursor{})
	if f != nil {
		return f
	}

	k.readPosition(x, p, view.At)
	k.sendBody(x, http.StatusOK, typeJSON, jsonLine(countReply{Count: view.Count(p.prefix, "", ""), Index: index}))
	return nil
}
