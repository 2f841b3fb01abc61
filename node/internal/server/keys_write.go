package server

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"unicode/utf8"

	"raftlab/node"
	"raftlab/node/internal/kv"
	"raftlab/node/internal/upkeep"
)

// putValue refuses an empty value, because a client that lost the body of its request would store one by mistake.
func (k *keyHandler) putValue(x *exchange, key string) *failure { return k.putKey(x, key, false) }

func (k *keyHandler) putAnyValue(x *exchange, key string) *failure { return k.putKey(x, key, true) }

func (k *keyHandler) putKey(x *exchange, key string, emptyAllowed bool) *failure {
	if x.r.Header.Get("Content-Range") != "" {
		return refuse(http.StatusBadRequest, "bad_body", "Content-Range is not allowed: partial writes are not supported") // RFC 9110 §14.5
	}
	contentType, f := storedType(x.r.Header)
	if f != nil {
		return f
	}
	c := kv.Command{Op: kv.Put, Key: key, ContentType: contentType}
	p, f := prepareWrite(x, &c)
	if f != nil {
		return f
	}
	if k.redirects(x, p) {
		// Redirect before reading the body: the first read sends 100 Continue, so the client would send the body to this node.
		return k.sendToLeader(x, p)
	}
	if c.Value, f = k.awaitValue(x, p); f == nil {
		if contentType == typeJSON {
			c.Value = withoutMark(c.Value)
		}
		f = checkValue(c.Value, contentType, emptyAllowed)
	}
	if f == nil {
		f = declareRole(x, &c)
	}
	if f != nil {
		return f
	}
	return k.proposeWrite(x, c, p)
}

func (k *keyHandler) deleteKey(x *exchange, key string) *failure {
	c := kv.Command{Op: kv.Delete, Key: key} // the body is ignored
	p, f := prepareWrite(x, &c)
	if f == nil {
		f = declareRole(x, &c)
	}
	if f != nil {
		return f
	}
	return k.proposeWrite(x, c, p)
}

// prepareWrite parses the query parameters of a write, and copies its TTL, its conditions and its Idempotency-Key into the command.
func prepareWrite(x *exchange, c *kv.Command) (parameters, *failure) {
	allowed := writeParameters
	switch c.Op {
	case kv.Put:
		allowed = putParameters
	case kv.DeletePrefix:
		allowed = prefixParameters
	}
	if x.route == txnPath {
		allowed = txnParameters
	}
	p, f := parseParameters(x.r, allowed...)
	c.TTL, c.KeepTTL = p.ttl, p.keepTTL
	if f == nil {
		f = writeConditions(c, x.r.Header)
	}
	if f == nil && p.stale && x.r.Method != http.MethodPost { // a transaction may only read
		f = staleWrite()
	}
	if f == nil {
		c.IdempotencyKey, f = idempotencyKey(x.r.Header)
	}
	if f == nil {
		c.Since, f = idempotencySince(x.r.Header, c.IdempotencyKey)
	}
	if f == nil {
		c.Head, f = headOf(x, c)
	}
	return p, f
}

func staleWrite() *failure {
	return refuse(http.StatusBadRequest, "bad_parameter", "consistency=stale is only for reads, and for transactions that only read; writes are always linearizable")
}

// proposeWrite proposes the command and replies with its result. A follower forwards the command to the leader.
func (k *keyHandler) proposeWrite(x *exchange, c kv.Command, p parameters) *failure {
	if k.redirects(x, p) { // the second check for a PUT, because this node may have lost leadership while it read the body
		return k.sendToLeader(x, p)
	}
	command, err := c.AppendBinary(make([]byte, 0, c.Size()))
	if err != nil {
		panic(fmt.Sprintf("server: invalid command: %v", err)) // impossible, because the request was checked
	}
	applied, result, f := k.propose(x, c.Op.String(), command, p)
	if f == nil {
		f = k.replyHead(x, applied, result)
	}
	if f != nil {
		return f
	}
	if result.Done && (c.TTL != 0 || c.KeepTTL) {
		setTimeLeft(x, k.timeLeft(x, p, &kv.Step{Op: c.Op, Key: c.Key, TTL: c.TTL, KeepTTL: c.KeepTTL}, result.Current, result))
	}
	return k.replyWritten(x, c, result)
}

// propose proposes an encoded command, and waits for its result. The metrics count it under the given operation.
func (k *keyHandler) propose(x *exchange, operation string, command []byte, p parameters) (node.Applied, kv.Result, *failure) {
	ctx, cancel := k.writeDeadline(x, p)
	defer cancel()
	applied, err := k.node.Propose(ctx, command)
	if errors.Is(err, node.ErrMemberTooOld) { // during an upgrade, the write has the meaning that it had in the previous release
		if relaxed, differs := kv.Relaxed(command); differs {
			applied, err = k.node.Propose(ctx, relaxed)
		}
	}
	if err != nil {
		f := writeFailed(ctx, err)
		k.blameResults(f, err)
		k.metrics.proposed(operation, f.code)
		return applied, kv.Result{}, f
	}
	result, ok := applied.Result.(kv.Result)
	if !ok {
		panic(fmt.Sprintf("server: command %d was applied with a result of type %T", applied.Index, applied.Result))
	}
	k.metrics.proposed(operation, outcomeLabel(result))
	return applied, result, nil
}

func outcomeLabel(r kv.Result) string {
	switch {
	case errors.Is(r.Err, kv.ErrKeyReused):
		return "idempotency_key_reused"
	case errors.Is(r.Err, kv.ErrKeyForgotten):
		return "idempotency_key_forgotten"
	case errors.Is(r.Err, kv.ErrTracesFull):
		return "too_many_idempotency_keys"
	case r.Repeat:
		return "repeat"
	case r.Txn != nil && r.Txn.TooLarge:
		return "too_large"
	case r.Txn != nil && r.Txn.NotANumber > 0:
		return "not_a_number"
	case r.Refusal == kv.TokenDropped:
		return "key_is_lock"
	case r.ConditionFailed(), r.Refusal == kv.TokenLost:
		return "condition_failed"
	}
	return "done"
}

// replyHead sets the headers of the reply to a write, and returns a failure if the state machine refused its Idempotency-Key. A retry with
// the same Idempotency-Key gets the result and the log index of the first request.
func (k *keyHandler) replyHead(x *exchange, applied node.Applied, result kv.Result) *failure {
	h := x.Header()
	setPosition(x, result.Index, result.Term, cmp.Or(applied.Leader, k.node.Status().LeaderAddress))
	if applied.Leader != "" {
		h["Raft-Served-By"], h["Raft-Forwarded-By"] = []string{applied.Leader}, k.servedBy
	}
	if result.Current != 0 && result.Txn == nil {
		x.setHeader("Etag", etag(result.Current))
	}
	if result.Repeat {
		h["Idempotent-Replayed"] = []string{"true"}
	}
	switch {
	case errors.Is(result.Err, kv.ErrKeyReused):
		return refuse(http.StatusUnprocessableEntity, "idempotency_key_reused",
			"nothing was done: this Idempotency-Key was already used with a different method, key, value, content type, ttl or condition; use a new Idempotency-Key for each new request")
	case errors.Is(result.Err, kv.ErrKeyForgotten):
		return refuse(http.StatusConflict, "idempotency_key_forgotten",
			"this request had no effect: the cluster may have forgotten its Idempotency-Key, or received the same request and key under another token. If you sent it before, read the stored value to see whether that attempt took effect. If it didn't, resend it with a new Idempotency-Key, and with this response's Raft-Index as Idempotency-Since")
	case errors.Is(result.Err, kv.ErrTracesFull):
		f := tooMany("nothing was done: the cluster must remember each Idempotency-Key for %v, and this caller's quota is used up; "+
			"also send Idempotency-Since, which uses no quota, or try again later", upkeep.RetryWindow)
		f.code = "too_many_idempotency_keys"
		return f
	case result.Err != nil:
		panic(fmt.Sprintf("server: the state machine refused the command at index %d: %v", applied.Index, result.Err))
	}
	return nil
}

// replyWritten replies with the result of the state machine.
func (k *keyHandler) replyWritten(x *exchange, c kv.Command, result kv.Result) *failure {
	switch {
	case result.Refusal != 0:
		return lockRefused(result.Refusal, c.Key)
	case result.ConditionFailed():
		return conditionFailed(result.Existed, result.Current)
	case c.Op == kv.Delete:
		k.sendBody(x, http.StatusOK, typeJSON, fmt.Appendf(nil, `{"status":"ok","value":null,"deleted":%t}`+"\n", result.Existed))
	case prefersMinimal(x.r):
		k.sendBody(x, http.StatusOK, typeJSON, replyWithoutValue)
	default:
		k.sendBuilt(x, k.results, putReply(c.Value, c.ContentType))
	}
	return nil
}

var replyWithoutValue = []byte("{\"status\":\"ok\",\"value\":null}\n")

// putReply returns the reply to a successful PUT: {"status":"ok","value":…}. PyRaft, another key-value store, sends the same
// reply. The field "value" repeats the JSON that the client sent, or the text as a JSON string. For binary data, "value" is null.
func putReply(value []byte, contentType string) []byte {
	const head, tail = `{"status":"ok","value":`, "}\n"
	reply := make([]byte, 0, len(head)+len(value)+2+len(tail))
	reply = append(reply, head...)
	switch {
	case contentType == typeJSON:
		reply = append(reply, value...)
	case utf8.Valid(value):
		quoted := bytes.NewBuffer(reply)
		encoder := json.NewEncoder(quoted)
		encoder.SetEscapeHTML(false) // or each < and > would take six bytes
		err := encoder.Encode(string(value))
		if err != nil {
			panic("server: marshal a string: " + err.Error())
		}
		reply = bytes.TrimSuffix(quoted.Bytes(), []byte("\n"))
	default:
		reply = append(reply, "null"...)
	}
	return append(reply, tail...)
}
