package server

import (
	"cmp"
	"fmt"
	"net/http"
	"strconv"
	"time"

	"raftlab/node/internal/kv"
	"raftlab/raft"
)

const renewPrefix = "/v1/renew/"

// timeLeftPatience is how long the reply to a write may wait for the exact time that a key has left. Tests raise it.
var timeLeftPatience = 250 * time.Millisecond

var renewReply = []byte("{\"status\":\"ok\"}\n")

// renewKey serves POST /v1/renew/{key}, as a transaction with one step.
func (k *keyHandler) renewKey(x *exchange, key string) *failure {
	var c kv.Command // only for the headers
	p, f := prepareWrite(x, &c)
	switch {
	case f != nil:
		return f
	case p.stale:
		return staleWrite()
	case c.IfNoneMatch:
		return refuse(http.StatusBadRequest, "bad_condition", "a renewal does not accept If-None-Match, because the key must exist")
	case x.r.ContentLength > 0:
		return refuse(http.StatusBadRequest, "bad_body", "a renewal takes no body; to change the value or the ttl, use PUT")
	case k.redirects(x, p):
		return k.sendToLeader(x, p)
	}
	condition := kv.Condition{Key: key, Test: kv.Exists}
	if c.IfMatch != 0 {
		condition.Test, condition.Version = kv.HasVersion, c.IfMatch
	}
	t := kv.Txn{If: []kv.Condition{condition}, Then: []kv.Step{{Op: kv.Renew, Key: key}}}
	command, err := encodeTxn(&t, c, 0)
	if err != nil {
		panic(fmt.Sprintf("server: invalid renewal: %v", err)) // impossible, because the request was checked
	}
	applied, result, f := k.propose(x, kv.Renew.String(), command, p)
	if f == nil {
		f = k.replyHead(x, applied, result)
	}
	switch {
	case f != nil:
		return f
	case result.ConditionFailed():
		return conditionFailed(result.Existed, result.Current)
	case !result.Txn.Forgotten:
		version := result.Txn.Steps[0].ModIndex
		x.Header()["Etag"] = []string{etag(version)}
		setTimeLeft(x, k.timeLeft(x, p, &t.Then[0], version, result))
	}
	k.sendBody(x, http.StatusOK, typeJSON, renewReply)
	return nil
}

func setTimeLeft(x *exchange, left time.Duration) {
	if left != 0 {
		x.Header()["Raft-Expires-In-Ms"] = []string{strconv.FormatInt(left.Milliseconds(), 10)}
	}
}

// timeLeft returns the time that the key of an executed step has left now, or 0. `version` is that of the key after the step. The time is
// no part of the result, because all releases must remember the same results. A follower may therefore have to apply the step first.
func (k *keyHandler) timeLeft(x *exchange, p parameters, step *kv.Step, version raft.Index, result kv.Result) time.Duration {
	replacesTTL := (step.Op == kv.Put || step.Op == kv.Add) && !step.KeepTTL
	switch {
	case version == 0:
		return 0
	case replacesTTL && (step.TTL == 0 || !result.Repeat):
		return step.TTL
	}
	item, exists, at := k.store.Get(step.Key)
	if at.Index < result.Index && (item.ModIndex != version || item.TTL() != 0) {
		if step.Op == kv.Renew && item.ModIndex == version && !result.Repeat {
			return item.TTL()
		}
		ctx, cancel := k.clock.WithTimeout(x.r.Context(), min(p.timeout, timeLeftPatience))
		defer cancel()
		x.behind = x.behind || k.node.WaitApplied(ctx, result.Index) != nil // one wait for all steps
		if x.behind && step.KeepTTL && item.TTL() != 0 {
			return k.store.TimeLeft(item)
		}
		if x.behind {
			return cmp.Or(step.TTL, item.TTL()) // the write is done, so its reply must not fail
		}
		item, exists, _ = k.store.Get(step.Key)
	}
	if !exists && step.TTL != 0 { // the key has expired since
		return time.Millisecond
	}
	return k.store.TimeLeft(item)
}
