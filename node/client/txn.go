package client

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"strconv"
	"time"
	"unicode/utf8"
)

// Txn is a transaction: all its operations take effect together, or none of them. If every check in If holds, the cluster executes Then.
// Otherwise it executes Else. If Else is nil, the transaction then changes nothing and returns ErrCondition.
//
// Each list has at most 128 elements. The request has at most 1 MiB and contains the values in base64, so they can have about 750 KiB in
// total. An operation sees the writes of the operations before it.
type Txn struct {
	If   []Check
	Then []Op
	Else []Op
}

// Check is a requirement for one key of a transaction.
type Check struct{ fields txnFields }

// Op is one read, write or delete of a transaction.
type Op struct{ fields txnFields }

type txnFields struct {
	Key         *string  `json:"key,omitempty"`
	Version     *Version `json:"version,omitempty"`
	Absent      *bool    `json:"absent,omitempty"`
	Get         *string  `json:"get,omitempty"`
	Put         *string  `json:"put,omitempty"`
	Delete      *string  `json:"delete,omitempty"`
	Base64      *string  `json:"base64,omitempty"`
	ContentType string   `json:"content_type,omitempty"`
	Add         *string  `json:"add,omitempty"`
	By          *int64   `json:"by,omitempty"`
	TTL         string   `json:"ttl,omitempty"`
	KeepTTL     bool     `json:"keep_ttl,omitempty"`
	Renew       *string  `json:"renew,omitempty"`

	DeletePrefix *string `json:"delete_prefix,omitempty"`
	All          bool    `json:"all,omitempty"`
}

func (c Check) MarshalJSON() ([]byte, error) { return json.Marshal(c.fields) }
func (o Op) MarshalJSON() ([]byte, error)    { return json.Marshal(o.fields) }

func inBase64(value []byte) *string {
	text := base64.StdEncoding.EncodeToString(value)
	return &text
}

// KeyHasVersion requires that the key exists and has this version. No key has the version zero: use KeyIsAbsent.
func KeyHasVersion(key string, v Version) Check { return Check{txnFields{Key: &key, Version: &v}} }

// KeyHasValue requires that the key exists and has this value.
func KeyHasValue(key string, value []byte) Check {
	return Check{txnFields{Key: &key, Base64: inBase64(value)}}
}

// KeyExists requires that the key exists.
func KeyExists(key string) Check { return Check{txnFields{Key: &key, Absent: new(bool)}} }

// KeyIsAbsent requires that the key does not exist.
func KeyIsAbsent(key string) Check {
	absent := true
	return Check{txnFields{Key: &key, Absent: &absent}}
}

// OpGet reads a key.
func OpGet(key string) Op { return Op{txnFields{Get: &key}} }

// OpPut writes a key, with the content type application/octet-stream (the default), application/json or text/plain.
func OpPut(key string, v Value) Op {
	return Op{txnFields{Put: &key, Base64: inBase64(v.Data), ContentType: v.ContentType, KeepTTL: v.KeepTTL}}.WithTTL(v.TTL)
}

// OpRenew is Renew in a transaction. A missing key is no error.
func OpRenew(key string) Op { return Op{txnFields{Renew: &key}} }

// WithTTL returns an OpAdd or OpPut whose key expires; see Value.TTL.
func (o Op) WithTTL(ttl time.Duration) Op {
	o.fields.TTL = ""
	if ttl != 0 {
		o.fields.TTL = ttl.String()
	}
	return o
}

// KeepTTL returns an OpAdd or OpPut whose key keeps the time that it has left; see Value.KeepTTL.
func (o Op) KeepTTL() Op {
	o.fields.KeepTTL = true
	return o
}

// OpAdd adds to the decimal integer in a key, and reads the sum. A missing key counts as 0. If the value or the sum is no int64, the whole
// transaction does nothing, and the Error has the code "not_a_number". Without WithTTL, the key keeps the time that it has left.
func OpAdd(key string, by int64) Op { return Op{txnFields{Add: &key, By: &by}} }

// Add executes OpAdd, and returns the sum. Like every write, it takes effect only once. After an error with the outcome OK, only the sum is
// lost; see Txn.
func (c *Client) Add(ctx context.Context, key string, by int64) (int64, error) {
	sum, _, err := c.add(ctx, OpAdd(key, by))
	return sum, err
}

// AddInWindow is Add for a rate limit. The first call creates the key and begins a window, and later calls do not prolong it. When the
// window is over, the key expires, and the sum begins anew. `left` is the rest of the window.
func (c *Client) AddInWindow(ctx context.Context, key string, by int64, window time.Duration) (sum int64, left time.Duration, err error) {
	if window <= 0 {
		return 0, 0, &Error{Message: fmt.Sprintf("window %v must be positive", window)}
	}
	return c.add(ctx, OpAdd(key, by).WithTTL(window).KeepTTL())
}

func (c *Client) add(ctx context.Context, add Op) (sum int64, left time.Duration, err error) {
	t, err := c.Txn(ctx, Txn{Then: []Op{add}})
	if err != nil {
		return 0, 0, err
	}
	sum, err = strconv.ParseInt(string(t.Results[0].Value.Data), 10, 64)
	if err != nil {
		return 0, 0, &Error{Status: http.StatusOK, Unknown: true, Message: "the response is not a valid sum"}
	}
	return sum, t.Results[0].Value.ExpiresIn, nil
}

// OpDelete deletes a key. A missing key is no error.
func OpDelete(key string) Op { return Op{txnFields{Delete: &key}} }

// TxnResult is the result of a transaction that was executed.
type TxnResult struct {
	Succeeded bool       // every check held, so the cluster executed Then; otherwise it executed Else
	Results   []OpResult // of the executed operations, in their order
}

// OpResult is the result of one operation.
type OpResult struct {
	Key     string
	Existed bool // the key existed before the operation
	// Value has the version of the key after the operation, or zero if the key does not exist. Its other fields are only for a read or an add.
	Value Value
	// Deleted is the number of keys that OpDeletePrefix or OpDeleteAll has deleted. Key is then the prefix.
	Deleted int
	// Kept is the number of keys with this prefix that stay, because they belong to locks or elections.
	Kept int
}

const resultsForgotten = "results_forgotten"

// Txn executes a transaction. After an error, OutcomeOf tells whether it took effect. With the code "results_forgotten", the transaction has
// taken effect once, but the answer was lost and the cluster no longer has the values that the transaction read. The outcome is then OK,
// and the TxnResult has the right value in Succeeded, but no Results.
func (c *Client) Txn(ctx context.Context, t Txn) (TxnResult, error) {
	w, writes, err := t.call()
	if err != nil {
		return TxnResult{}, err
	}

	send := c.retry // a read needs no idempotency key
	if writes {
		send = c.sendWrite
	}
	a, err := send(ctx, w)
	if err != nil {
		return TxnResult{}, err
	}
	return a.txnResult(t, writes)
}

// call returns the request for a transaction, and whether it can write.
func (t *Txn) call() (w *call, writes bool, err error) {
	body := map[string]any{}
	for name, ops := range map[string][]Op{"then": t.Then, "else": t.Else} {
		if ops != nil {
			body[name] = ops
		}
		for _, o := range ops {
			writes = writes || o.fields.Get == nil
		}
	}
	if t.If != nil {
		body["if"] = t.If
	}
	var anyKey string
	for _, key := range t.keys() {
		anyKey = key
		if !utf8.ValidString(key) { // JSON cannot contain it
			return nil, false, &Error{Message: fmt.Sprintf("key %q is not valid UTF-8", key)}
		}
	}
	encoded, err := json.Marshal(body)
	if err != nil {
		return nil, false, &Error{Message: err.Error(), cause: err}
	}
	return &call{method: http.MethodPost, path: "/v1/txn", storeKey: anyKey, body: encoded, contentType: "application/json"}, writes, nil
}

func (t *Txn) keys() (keys []string) {
	for _, c := range t.If {
		if c.fields.Key != nil {
			keys = append(keys, *c.fields.Key)
		}
	}
	for _, ops := range [][]Op{t.Then, t.Else} {
		for _, o := range ops {
			for _, key := range []*string{o.fields.Get, o.fields.Put, o.fields.Delete, o.fields.Add, o.fields.Renew, o.fields.DeletePrefix} {
				if key != nil {
					keys = append(keys, *key)
				}
			}
		}
	}
	return keys
}

// txnResult accepts only a reply that has a result for each operation, and a version for each key that exists after it.
func (a *answer) txnResult(asked Txn, writes bool) (TxnResult, error) {
	var reply struct {
		Succeeded *bool
		Results   []struct {
			storedValue
			Existed       bool
			Deleted, Kept int
		}
	}
	invalid := &Error{Status: a.status, Unknown: writes, Message: "the response is not a valid transaction result"}
	invalid.cause = json.Unmarshal(a.body, &reply)
	if invalid.cause != nil || reply.Succeeded == nil {
		return TxnResult{}, invalid
	}
	t, ops := TxnResult{Succeeded: *reply.Succeeded}, asked.Else
	if t.Succeeded {
		ops = asked.Then
	}
	if reply.Results == nil {
		return t, &Error{Status: a.status, Unknown: true, Code: resultsForgotten,
			Message: "the transaction's original response was lost, and the cluster no longer has its results"}
	}
	if len(reply.Results) != len(ops) {
		return TxnResult{}, invalid
	}
	t.Results = make([]OpResult, len(ops))
	for i, r := range reply.Results {
		op := ops[i].fields
		if r.Version == 0 && (op.Put != nil || op.Add != nil || r.Existed && op.Delete == nil && op.DeletePrefix == nil) {
			return TxnResult{}, outcomeIs(noVersion(r.Key), writes)
		}
		t.Results[i] = OpResult{Key: r.Key, Existed: r.Existed, Value: r.value(), Deleted: r.Deleted, Kept: r.Kept}

		// A leader of 0.3.0 that has never reached one of its members tells no TTL in a writing transaction. The key must not become
		// permanent when this value is written back.
		t.Results[i].Value.KeepTTL = (op.Get != nil || op.Add != nil) && r.TTL == 0 && r.ExpiresIn != 0
	}
	return t, nil
}
