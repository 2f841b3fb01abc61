package server

import (
	"encoding/base64"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"raftlab/node/internal/kv"
	"raftlab/raft"
)

const txnPath = "/v1/txn"

// transact serves POST /v1/txn. A transaction that only reads needs no log entry: it reads one state of the store, which is at least as
// new as every write that was acknowledged before the request, unless it has consistency=stale.
func (k *keyHandler) transact(x *exchange) *failure {
	if !k.admit(x) {
		return nil
	}
	defer k.release(x)
	var c kv.Command // only for the headers
	p, f := prepareWrite(x, &c)
	if f == nil {
		_, f = storedType(x.r.Header) // refuses an encoded body
	}
	switch {
	case f != nil:
		return f
	case c.IfMatch != 0 || c.IfExists || c.IfNoneMatch:
		return refuse(http.StatusBadRequest, "bad_condition", "a transaction does not accept If-Match or If-None-Match; put its conditions in the body's \"if\" list")
	case !p.stale && k.redirects(x, p):
		return k.sendToLeader(x, p)
	}
	body, f := k.awaitValue(x, p)
	if f != nil {
		if f.code == "too_large" {
			f.message = fmt.Sprintf("the body is larger than %d bytes; split the transaction, or write large values with PUT", kv.ValueBytesMax)
		}
		return f
	}
	t, f := parseTxn(body)
	if f == nil && p.stale && !t.ReadsOnly() {
		f = staleWrite()
	}
	if f == nil {
		f = x.rights.permitTxn(t)
	}
	if f == nil && c.Lock && !hasStep(t, canContend) {
		f = notAContender()
	}
	if f != nil {
		return f
	}
	if p.omitLarge {
		return k.readOmittingLarge(x, p, t)
	}
	if t.ReadsOnly() {
		if answered, f := k.awaitRead(x, p); f != nil || answered {
			return f
		}
		if f := k.reserveReads(x, p, t); f != nil {
			return f
		}
		t.Head = t.Guard() // no other node sees it
		result, at := k.store.Read(t)
		if k.store.Unloaded(at) {
			return isLoading
		}
		k.readPosition(x, p, at)
		return k.replyTxn(x, p, t, result)
	}
	if f := k.reserveReads(x, p, t); f != nil {
		return f
	}
	if k.redirects(x, p) { // this node may have lost leadership while it read the body
		return k.sendToLeader(x, p)
	}
	command, err := encodeTxn(t, c, len(body))
	if err != nil {
		return refuse(http.StatusBadRequest, "bad_transaction", "%v", err)
	}
	applied, result, f := k.propose(x, "txn", command, p)
	if f == nil {
		f = k.replyHead(x, applied, result)
	}
	if f != nil {
		return f
	}
	return k.replyTxn(x, p, t, result)
}

type txnReply struct {
	Succeeded bool `json:"succeeded"` // all conditions held
	// Results belong to the steps of "then" or "else". Results is null in the reply to a retry if the cluster no longer has the results.
	Results []txnStepReply `json:"results"`
}

type txnStepReply struct {
	Key         string     `json:"key"`
	Existed     bool       `json:"existed"`           // before the step
	Version     raft.Index `json:"version,omitempty"` // after the step; the ETag without quotes
	ContentType string     `json:"content_type,omitempty"`
	TTL         int64      `json:"ttl_ms,omitempty"` // only for a read or an add
	ExpiresIn   int64      `json:"expires_in_ms,omitempty"`
	Lock        bool       `json:"lock,omitempty"`    // only for a read
	Deleted     *int       `json:"deleted,omitempty"` // only for a prefix
	Kept        int        `json:"kept,omitempty"`    // keys of locks below this prefix
	jsonValue              // only for a read or an add
}

// jsonValue is a value in a reply.
type jsonValue struct {
	Value  *string `json:"value,omitempty"`  // if the value is valid UTF-8
	Base64 *string `json:"base64,omitempty"` // for any other value
}

func inJSON(value []byte) jsonValue {
	text := string(value)
	if utf8.ValidString(text) {
		return jsonValue{Value: &text}
	}
	text = base64.StdEncoding.EncodeToString(value)
	return jsonValue{Base64: &text}
}

func (k *keyHandler) replyTxn(x *exchange, p parameters, t *kv.Txn, result kv.Result) *failure {
	name, steps := "then", t.Then
	if result.Txn.Failed > 0 {
		name, steps = "else", t.Else
	}

	switch {
	case result.Refusal != 0:
		return lockRefused(result.Refusal, steps[result.Txn.Refused-1].Key)
	case result.Txn.TooLarge:
		return refuse(http.StatusRequestEntityTooLarge, "too_large", "nothing was done: the transaction reads more than %d bytes of values; read fewer keys", kv.TxnReadBytesMax)
	case result.Txn.NotANumber > 0:
		n := result.Txn.NotANumber - 1
		return refuse(http.StatusConflict, "not_a_number", "nothing was done: %s[%d] cannot add to key %q: its value or the sum is not a 64-bit decimal integer", name, n, steps[n].Key)
	case result.ConditionFailed():
		f := conditionFailed(result.Existed, result.Current)
		_, found, _ := strings.Cut(f.message, ": ")
		n := result.Txn.Failed - 1
		f.message = fmt.Sprintf("nothing was done: condition if[%d] failed for key %q: %s", n, t.If[n].Key, found)
		return f
	}
	reply := txnReply{Succeeded: result.Txn.Failed == 0}
	if !result.Txn.Forgotten {
		reply.Results = make([]txnStepReply, len(steps))
	}
	readsOnly := t.ReadsOnly()
	for i := range reply.Results {
		r := &result.Txn.Steps[i]
		reply.Results[i] = txnStepReply{Key: steps[i].Key, Existed: r.Existed, Version: r.ModIndex, ContentType: r.ContentType, TTL: r.TTL.Milliseconds()}
		reply.Results[i].Lock = r.Lock
		if steps[i].Op == kv.Add && steps[i].TTL == 0 && r.TTL != 0 {
			steps[i].KeepTTL = true // as the state machine has taken it
		}
		reply.Results[i].ExpiresIn = k.timeLeftOfStep(x, p, &steps[i], r, result, readsOnly).Milliseconds()
		if steps[i].Op == kv.Add || steps[i].Op == kv.Get && r.Existed {
			reply.Results[i].jsonValue = inJSON(r.Value)
		}
		if steps[i].Op == kv.DeletePrefix {
			reply.Results[i].Deleted, reply.Results[i].Kept = &r.Deleted, r.Kept
		}
	}
	k.sendBuilt(x, k.results, jsonLine(reply))
	return nil
}

// timeLeftOfStep returns the time that the key of a step has left. It belongs to the same write as the TTL in the step's result.
func (k *keyHandler) timeLeftOfStep(x *exchange, p parameters, step *kv.Step, r *kv.StepResult, result kv.Result, readsOnly bool) time.Duration {
	if readsOnly && r.Existed {
		return k.store.TimeLeftOfRead(step)
	}

	left := k.timeLeft(x, p, step, r.ModIndex, result)
	tellsTTL := (step.Op == kv.Get || step.Op == kv.Add) && r.ModIndex != 0
	if !tellsTTL || left == r.TTL {
		return left
	}

	// The result of a write has no time, so it comes from the current item, which a later step or write may have replaced.
	item, exists, at := k.store.Get(step.Key)
	switch {
	case item.TTL() == r.TTL:
		return k.store.TimeLeft(item)
	case item.ModIndex == r.ModIndex && r.TTL == 0: // below the format level Explicit, a result tells no TTL
		return left
	case !exists && at.Index >= result.Index:
		return time.Millisecond
	}
	return r.TTL // the only known bound
}

// reserveReads reserves memory for the values that a transaction will read. Their size is that in the current state of this node.
func (k *keyHandler) reserveReads(x *exchange, p parameters, t *kv.Txn) *failure {
	// The plain size comes first, so that a request that is turned away costs no look at each byte.
	for _, measure := range []func([]byte) int{func(value []byte) int { return len(value) }, quotedSize[[]byte]} {
		size := max(k.readSize(t.Then, measure), k.readSize(t.Else, measure))
		if size == 0 {
			break
		}
		if x.reply.covers(size) {
			continue
		}
		if x.reply.budget == nil {
			if f := k.results.admitBuild(x); f != nil {
				return f
			}
		}
		if f := k.reserveReply(x, p, k.results, size); f != nil {
			return f
		}
	}
	return nil
}

func (k *keyHandler) readSize(steps []kv.Step, measure func([]byte) int) (size int) {
	reads := slices.DeleteFunc(slices.Clone(steps), func(s kv.Step) bool { return s.Op != kv.Get })
	if len(reads) == 0 {
		return 0
	}
	result, _ := k.store.Read(&kv.Txn{Then: reads})
	for i := range result.Txn.Steps {
		size += measure(result.Txn.Steps[i].Value)
	}
	return size
}
