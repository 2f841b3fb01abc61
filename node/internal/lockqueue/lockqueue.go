// Package lockqueue has what the client and the nodes must agree on about locks.
//
// A lock is a queue. Each contender creates the key NAME/RANDOM with a TTL and HeaderLock, and the version of this first write is its token.
// The contender with the lowest token holds the lock, and each other one watches the key before its own. node/API.md describes the same for curl.
//
// A proxy may remove the headers of this package.
package lockqueue

import (
	"bytes"
	"cmp"
	"encoding/json"
	"encoding/json/jsontext"
	jsonv2 "encoding/json/v2"
	"fmt"
	"strings"
	"time"
)

// HeaderLock says whether a write creates a contender: "true" or "false". Without it, only a PUT with If-None-Match whose value
// IsFirstValue does. "false" also lets the write turn a contender into plain data, or store data with a token beside a lock.
// The reply to the GET of a contender has "true".
const HeaderLock = "Raft-Lock"

// HeaderContender is a header of a list of NAME/. Its value is the RANDOM of a contender, or OnlyHolder. The node may then leave out all keys
// but the holder, this contender, and the one before it.
const (
	HeaderContender = "Raft-Contender"
	OnlyHolder      = "*"
)

// HeaderOptional marks a watch that its client can do without, such as that of a holder on its own key. Its value is "true".
// Such a watch gets 429 if more than a quarter of the node's watches are in use.
const HeaderOptional = "Raft-Optional"

// Encode returns the value of a contender. The token is 0 in the first write. Each token gives the same length, because a full disk or memory
// refuses a renewal that grows.
func Encode(token uint64, candidate string) []byte {
	quoted, _ := json.Marshal(candidate) // a string never fails
	return fmt.Appendf(nil, `{"token":%20d,"value":%s}`, token, quoted)
}

// HasContenderForm reports whether a key and its value fit a contender: the key has a slash, and the value is a JSON object with a number in
// "token", perhaps a "value", and no other field. The state machine depends on it, so a change of its result needs a new format level.
func HasContenderForm(key string, value []byte) bool {
	switch {
	case !strings.Contains(key, "/"):
		return false
	case bytes.HasPrefix(value, firstWrite):
		return true
	case !mayHaveToken(value):
		return false
	}

	var stored struct {
		Token *uint64        `json:"token"`
		Value jsontext.Value `json:"value"`
	}
	err := jsonv2.Unmarshal(value, &stored, jsonv2.RejectUnknownMembers(true))
	return err == nil && stored.Token != nil
}

// IsFirstValue reports whether a value has the token 0, as that of a new contender does.
func IsFirstValue(value []byte) bool {
	token, found := storedToken(value)
	return found && token == 0
}

// Token returns the token in a value, or 0 if no contender can have written it. Such a key might never go, or claim a place that it never had.
// Nodes below format.Explicit take every key with a token for a contender. A change of the result needs a new format level.
func Token(value []byte, version uint64, ttl time.Duration) uint64 {
	if ttl == 0 {
		return 0
	}

	token, found := storedToken(value)
	if !found || token > version {
		return 0
	}
	return cmp.Or(token, version)
}

// firstWrite begins the value of nearly every contender.
var firstWrite = bytes.TrimSuffix(Encode(0, ""), []byte(`""}`))

// storedToken returns the field "token". A node calls it for each key of a queue, so the common cases need no JSON parser.
func storedToken(value []byte) (token uint64, found bool) {
	if bytes.HasPrefix(value, firstWrite) {
		return 0, true
	}
	if !mayHaveToken(value) {
		return 0, false
	}

	var stored struct{ Token *uint64 }
	err := json.Unmarshal(value, &stored)
	if err != nil || stored.Token == nil {
		return 0, false
	}
	return *stored.Token, true
}

// mayHaveToken looks for "token" before a number, since other data, such as a session, often has a text of this name. It ignores case, as
// package json does for the names of fields.
func mayHaveToken(value []byte) bool {
	afterName := false
	for part := range bytes.SplitSeq(value, []byte(`"`)) {
		if afterName && bytes.ContainsAny(part, "0123456789") {
			return true
		}
		afterName = bytes.EqualFold(part, []byte("token"))
	}
	return false
}

// Candidate returns the text in the value of a contender. Another program may have stored none.
func Candidate(value []byte) string {
	var stored struct{ Value string }
	_ = json.Unmarshal(value, &stored)
	return stored.Value
}
