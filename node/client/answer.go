package client

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"raftlab/node/internal/lockqueue"
)

// answer is a reply that the client has read completely.
type answer struct {
	status int
	header http.Header
	body   []byte
	node   uint32 // index in Client.nodes
	merged *Value // the key, if this is a part of the answer to a merged request, whose headers describe no key

	fromOtherCluster bool // the node is not in the cluster of the client
}

// writtenVersion returns the version that a PUT has given to its key. This is the index of its log entry, so the header Raft-Index has it
// too. A proxy may remove the ETag, as Envoy does when it compresses a reply (envoy#35152).
func (a *answer) writtenVersion() (Version, error) {
	version := cmp.Or(versionOf(a.header.Get("Etag")), versionOf(a.header.Get("Raft-Index")))
	if version == 0 {
		return 0, &Error{Status: a.status, Code: versionLost, Unknown: true,
			Message: "the response has no version; configure proxies to pass the ETag and Raft-Index headers through"}
	}
	return version, nil
}

// value returns the key that a GET has read.
func (a *answer) value() Value {
	if a.merged != nil {
		return *a.merged
	}

	storedType, _, _ := strings.Cut(a.header.Get("Content-Type"), ";") // without the charset, as in lists and watches
	v := Value{Data: a.body, ContentType: storedType, Version: versionOf(a.header.Get("Etag"))}
	v.TTL = a.milliseconds("Raft-Ttl-Ms")
	v.ExpiresIn = a.milliseconds("Raft-Expires-In-Ms")
	v.IsLock = a.header.Get(lockqueue.HeaderLock) == "true"
	return v
}

// milliseconds returns the duration in a header, or zero without the header.
func (a *answer) milliseconds(header string) time.Duration {
	n, _ := strconv.ParseInt(a.header.Get(header), 10, 64)
	return time.Duration(n) * time.Millisecond
}

// fromNode reports whether raftd sent the answer. A status code from any other program proves nothing: a proxy may reply
// 408 or 503 although it has forwarded the request.
func (a *answer) fromNode() bool { return a.servedBy() != "" }

func (a *answer) servedBy() string { return a.header.Get("Raft-Served-By") }

func (a *answer) err() error {
	e := &Error{Status: a.status, Code: "http_" + strconv.Itoa(a.status)}
	if !a.fromNode() {
		e.Message = fmt.Sprintf("the response is not from raftd: %d %s", a.status, http.StatusText(a.status))
		return e
	}
	if a.fromOtherCluster {
		e.Code = "other_cluster"
		e.Message = fmt.Sprintf("%s belongs to cluster %s, not to this client's cluster", a.servedBy(), a.cluster())
		return e
	}
	if a.status == http.StatusOK {
		return nil
	}
	e.Message = http.StatusText(a.status)
	if leader := a.header.Get("Raft-Leader"); a.status == http.StatusTemporaryRedirect {
		e.Message = fmt.Sprintf("the node redirects clients to the leader, %s; add every node to Config.Nodes, using addresses this client can reach", leader)
	}
	var body struct{ Error, Message string }
	if json.Unmarshal(a.body, &body) == nil && body.Error != "" {
		e.Code, e.Message = body.Error, body.Message
	}
	switch {
	case e.Code == "key_not_found":
		e.cause = ErrNotFound
	case a.status == http.StatusPreconditionFailed:
		e.cause = ErrCondition
	}
	return e
}

// cluster returns the cluster of the node, or an empty string.
func (a *answer) cluster() string {
	if !a.fromNode() {
		return ""
	}
	return a.header.Get(headerCluster)
}

// refusesCaller reports whether a node does not accept the token. While a token is replaced, another node may accept it.
func (a *answer) refusesCaller() bool {
	return a.fromNode() && (a.status == http.StatusUnauthorized || a.status == http.StatusForbidden)
}

// speaksForCluster reports whether every address would give this answer, if it is final.
func (a *answer) speaksForCluster() bool { return a.fromNode() && !a.refusesCaller() }

// isFinal reports whether a retry at the same address is useless, because the request succeeded, is invalid, or was refused by the state
// machine. A proxy replies 408, 425, 429 or 499 because of its own load, timeouts or connections, so the same request can succeed later.
func (a *answer) isFinal(err error) bool {
	if a.fromOtherCluster { // such a node serves the request if a proxy has removed the client's headerCluster
		return false
	}
	switch a.status {
	case http.StatusOK:
		return a.fromNode()
	case http.StatusConflict:
		var e *Error
		return errors.As(err, &e) && (e.Code == forgotten || e.Code == listChanged) || a.refusesTxn()
	case http.StatusRequestTimeout, http.StatusTooEarly, http.StatusTooManyRequests, statusClientClosedRequest:
		return false
	}
	return a.status >= 400 && a.status < 500
}

// refusesTxn reports whether the state machine has refused a write, for the size of its reads, for an add or for a lock. It gives every
// attempt this answer.
func (a *answer) refusesTxn() bool {
	var e *Error
	refused := a.status == http.StatusRequestEntityTooLarge || a.status == http.StatusConflict && errors.As(a.err(), &e) && (e.Code == "not_a_number" || e.Code == "key_is_lock")
	return refused && a.fromNode() && a.header.Get("Raft-Index") != ""
}

const statusClientClosedRequest = 499 // of nginx

// mayTakeEffect reports whether a write with this answer may have taken effect, or may still take effect. Only a node can say that it
// has refused a write.
func (a *answer) mayTakeEffect() bool {
	refused := a.status >= 400 && a.status < 500 || a.status == http.StatusTemporaryRedirect || a.status == http.StatusServiceUnavailable
	return !refused || !a.fromNode()
}
