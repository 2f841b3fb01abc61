package server

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"net/http"
	"strings"

	"raftlab/node/internal/kv"
	"raftlab/node/transport"
)

// action is something that a request does. The zero value needs all rights, so a route without a rule is closed.
type action uint8

const (
	operate     action = iota // the routes for operators and other nodes
	readMetrics               // they have no keys, but tell about all applications
	readKeys
	writeKeys
	nameKeys    // the action of a route whose handler asks for readKeys or writeKeys, once it knows the keys
	checkHealth // openPaths
)

// rights is what a caller may do. It is immutable.
type rights struct {
	name     string // of the token, for logs and refusals; empty without a token
	ofGrant  bool
	operator bool
	metrics  bool
	read     []string // prefixes, including those of write: a condition or a deletion tells about a key too
	write    []string
}

var (
	everyKey = []string{""}

	noRights       = &rights{}
	unguarded      = &rights{operator: true, metrics: true, read: everyKey, write: everyKey} // without tokens, or with the certificate of a node
	operatorRights = &rights{name: "--token-file", operator: true, metrics: true, read: everyKey, write: everyKey}
	appRights      = &rights{name: "--app-token-file", metrics: true, read: everyKey, write: everyKey}
	readerRights   = &rights{name: "--read-token-file", metrics: true, read: everyKey}
)

// permit decides every question of rights, and returns nil if the caller may do the action. For readKeys and writeKeys, `keys` is a key or
// a prefix. One rule serves both, because a right that covers a key also covers each longer one.
//
// The decision never depends on the store, so a refusal tells nothing about it.
func (r *rights) permit(a action, keys string) *failure {
	switch {
	case r.operator, a == checkHealth, a == nameKeys:
		return nil
	case a == readMetrics && r.metrics, a == readKeys && covers(r.read, keys), a == writeKeys && covers(r.write, keys):
		return nil
	}
	return refuse(http.StatusForbidden, "forbidden", "%s", r.explain(a, keys))
}

func covers(prefixes []string, keys string) bool {
	for _, prefix := range prefixes {
		if strings.HasPrefix(keys, prefix) {
			return true
		}
	}
	return false
}

// explain says why permit has refused an action.
func (r *rights) explain(a action, keys string) string {
	switch {
	case a == operate:
		return "this token is only for keys; use the --token-file token"
	case a == readMetrics:
		return "this token is only for keys; use the --read-token-file token"
	case !r.ofGrant:
		return "this token may only read; use the --app-token-file token"
	}

	verb, prefixes := "read", r.read
	if a == writeKeys {
		verb, prefixes = "write", r.write
	}
	what := fmt.Sprintf("%.100q", keys)
	if keys == "" {
		what = "all keys"
	}

	const shownMax = 8
	switch {
	case len(prefixes) == 0:
		return fmt.Sprintf("the token %s may not %s %s, or any other key", r.name, verb, what)
	case len(prefixes) > shownMax:
		return fmt.Sprintf("the token %s may not %s %s; it is limited to its %d prefixes in --rights-file", r.name, verb, what, len(prefixes))
	}
	return fmt.Sprintf("the token %s may not %s %s; it is limited to the prefixes %q", r.name, verb, what, prefixes)
}

// permitTxn asks permit about each condition and each operation. It includes the branch that will not be executed, because the choice of
// the branch depends on the store.
func (r *rights) permitTxn(t *kv.Txn) *failure {
	for i := range t.If {
		f := r.permit(readKeys, t.If[i].Key)
		if f != nil {
			return at(element{"if", i}, f)
		}
	}

	f := r.permitSteps("then", t.Then)
	if f != nil {
		return f
	}
	return r.permitSteps("else", t.Else)
}

func (r *rights) permitSteps(list string, steps []kv.Step) *failure {
	for i := range steps {
		needs := writeKeys
		if steps[i].Op == kv.Get {
			needs = readKeys
		}

		f := r.permit(needs, steps[i].Key)
		if f != nil {
			return at(element{list, i}, f)
		}
	}
	return nil
}

// ownIdempotencyKey returns the form in which the store keeps an Idempotency-Key of this caller. Each name of a Grant has its own keys, so an
// application cannot replay the writes of another, and can block only one that it has made itself; see kv.Head.ClientKey. The form is in
// the log, so it must never change. It begins with a space, which no key of a client has.
func (r *rights) ownIdempotencyKey(key string) string {
	if !r.ofGrant || key == "" {
		return key
	}

	sum := sha256.Sum256([]byte(r.name + " " + key))
	return " " + base64.RawStdEncoding.EncodeToString(sum[:18])
}

// owner returns whose room for traces the writes of this caller take: each name of a Grant has its own. The result is in the log, so it must
// never change.
func (r *rights) owner() kv.Owner {
	if !r.ofGrant {
		return 0
	}

	sum := sha256.Sum256([]byte(r.name))
	return kv.Owner(max(binary.BigEndian.Uint64(sum[:]), 1))
}

// asksOnlyForIndex recognises the list with which the Go client before 0.5.0 learns an index for Idempotency-Since before a write: the first of all keys.
func asksOnlyForIndex(r *http.Request, p parameters) bool {
	firstKey := p.prefix == "" && p.after == "" && p.limit == 1 && !p.values && p.delimiter == "" && p.minIndex == 0
	return firstKey && r.Header.Get(transport.HeaderProgram) != ""
}

// refuseWithIndex refuses such a list, but tells the index. Its status is 400, because that client gives its write up after 403.
func (k *keyHandler) refuseWithIndex(x *exchange, p parameters, refused *failure) *failure {
	answered, f := k.awaitRead(x, p)
	if f != nil || answered {
		return f
	}

	_, _, at := k.store.Get("")
	if k.store.Unloaded(at) {
		return isLoading
	}
	k.readPosition(x, p, at)
	refused.status = http.StatusBadRequest
	return refused
}
