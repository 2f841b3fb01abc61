package client

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"strconv"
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
	o := Op{txnFields{Put: &key, Base64: inBase64(v.Data), ContentType: v.ContentType}}
	if v.TTL != 0 {
		o.fields.TTL = v.TTL.String()
	}
	return o
}

// OpAdd adds to the decimal integer in a key, and reads the sum. A missing key counts as 0. If the value or the sum is no int64, the whole
// transaction does nothing, and the Error has the code "not_a_number".
func OpAdd(key string, by int64) Op { return Op{txnFields{Add: &key, By: &by}} }

// Add executes OpAdd, and returns the sum. Like every write, it takes effect only once. After an error with the outcome OK, only the sum is
// lost; see Txn.
func (c *Client) Add(ctx context.Context, key string, by int64) (int64, error) {
	t, err := c.Txn(ctx, Txn{Then: []Op{OpAdd(key, by)}})
	if err != nil {
		return 0, err
	}
	if len(t.Results) == 1 {
		if sum, err := strconv.ParseInt(string(t.Results[0].Value.Data), 10, 64); err == nil {
			return sum, nil
		}
	}
	return 0, &Error{Status: http.StatusOK, Unknown: true, Message: "the reply is not a valid sum"}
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
}

const resultsForgotten = "results_forgotten"

// Txn executes a transaction. After an error, OutcomeOf tells whether it took effect. With the code "results_forgotten", the transaction has
// taken effect once, but the answer was lost and the cluster no longer has the values that the transaction read. The outcome is then OK,
// and the TxnResult has the right value in Succeeded, but no Results.
func (c *Client) Txn(ctx context.Context, t Txn) (TxnResult, error) {
	body := map[string]any{}
	writes := false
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
	for _, key := range t.keys() {
		if !utf8.ValidString(key) { // JSON cannot contain it
			return TxnResult{}, &Error{Message: fmt.Sprintf("the key %q is not valid UTF-8", key)}
		}
	}
	encoded, err := json.Marshal(body)
	if err != nil {
		return TxnResult{}, &Error{Message: err.Error(), cause: err}
	}
	w := &call{method: http.MethodPost, path: "/v1/txn", body: encoded, contentType: "application/json"}
	send := c.retry // a read needs no idempotency key
	if writes {
		send = c.sendWrite
	}
	a, err := send(ctx, w)
	if err != nil {
		return TxnResult{}, err
	}
	return a.txnResult(writes)
}

func (t *Txn) keys() (keys []string) {
	for _, c := range t.If {
		if c.fields.Key != nil {
			keys = append(keys, *c.fields.Key)
		}
	}
	for _, ops := range [][]Op{t.Then, t.Else} {
		for _, o := range ops {
			for _, key := range []*string{o.fields.Get, o.fields.Put, o.fields.Delete, o.fields.Add} {
				if key != nil {
					keys = append(keys, *key)
				}
			}
		}
	}
	return keys
}

func (a *answer) txnResult(writes bool) (TxnResult, error) {
	var reply struct {
		Succeeded bool
		Results   []struct {
			storedValue
			Existed bool
		}
	}
	if err := json.Unmarshal(a.body, &reply); err != nil {
		return TxnResult{}, &Error{Status: a.status, Unknown: writes, Message: "the reply is not a valid result of a transaction", cause: err}
	}
	if reply.Results == nil {
		return TxnResult{Succeeded: reply.Succeeded}, &Error{Status: a.status, Unknown: true, Code: resultsForgotten,
			Message: "the first answer to the transaction was lost, and the cluster no longer has the values that it read"}
	}
	t := TxnResult{Succeeded: reply.Succeeded, Results: make([]OpResult, len(reply.Results))}
	for i, r := range reply.Results {
		t.Results[i] = OpResult{Key: r.Key, Existed: r.Existed, Value: r.value()}
	}
	return t, nil
}
