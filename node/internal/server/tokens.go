package server

import (
	"crypto/sha256"
	"errors"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"raftlab/node/transport"
)

// Tokens holds the tokens of a node, which can be replaced while the node runs. The zero value has no token, so every caller has all
// rights. Tokens is safe for concurrent use.
type Tokens struct {
	current atomic.Pointer[tokenSet]
	dropped atomic.Pointer[[]string] // see SetDropped

	mu      sync.Mutex // orders the changes of current, and guards streams
	streams map[*openStream]bool
}

// tokenSet is immutable, so a request needs no lock.
type tokenSet struct {
	known    map[tokenSum]*rights
	own      []string // the tokens with all rights
	required bool     // this set or an earlier one has a token
}

// tokenSum is the hash of a token. The duration of a search for the hash reveals nothing about the token.
type tokenSum [sha256.Size]byte

func sumOf(token string) tokenSum { return sha256.Sum256([]byte(token)) }

// Set replaces all tokens. A token in `all` has all rights. One in `app` may read, write and watch keys, and one in `read` may only read and
// watch them; both may fetch /metrics.
//
// Set ends each stream whose token no longer has the right to it. After an error, the old tokens stay. Once there was a token, callers always
// need one, so empty lists admit no caller.
func (t *Tokens) Set(all, app, read []string, grants []Grant) error {
	t.mu.Lock()
	defer t.mu.Unlock()

	required := t.required() || len(all) > 0
	if !required && len(app)+len(read)+len(grants) > 0 {
		return errors.New("server: a restricted token requires a full-access token; without one, every caller has full access")
	}
	err := checkTokens(all, app, read)
	if err != nil {
		return err
	}

	next := &tokenSet{known: map[tokenSum]*rights{}, own: slices.Clone(all), required: required}
	for r, tokens := range map[*rights][]string{operatorRights: all, appRights: app, readerRights: read} {
		for _, token := range tokens {
			next.known[sumOf(token)] = r
		}
	}
	err = next.addGrants(grants)
	if err != nil {
		return err
	}

	t.current.Store(next)
	for s := range t.streams {
		t.endIfRefused(s)
	}
	return nil
}

// SetDropped names the files whose tokens have stopped working because the files are invalid. While there is one, the node is not ready.
// Callers without a token see these names.
func (t *Tokens) SetDropped(files []string) { t.dropped.Store(&files) }

// problem explains why the node refuses tokens that other nodes may accept. It returns an empty string if there is no such reason.
func (t *Tokens) problem() string {
	files := t.dropped.Load()
	if files == nil || len(*files) == 0 {
		return ""
	}
	return "this node cannot load " + strings.Join(*files, " and ") + ", so it dropped the tokens from there; see its log"
}

func checkTokens(all, app, read []string) error {
	lesser := slices.Concat(app, read)
	overlap := func(a, b []string) bool {
		return slices.ContainsFunc(a, func(token string) bool { return slices.Contains(b, token) })
	}

	switch {
	case slices.ContainsFunc(slices.Concat(all, lesser), unfitForHeader):
		return errors.New("server: each token must be printable ASCII without leading or trailing spaces, because it is sent in a header")
	case overlap(all, lesser), overlap(app, read):
		return errors.New("server: tokens with different rights must differ")
	}
	return nil
}

func unfitForHeader(token string) bool {
	unprintable := strings.ContainsFunc(token, func(r rune) bool { return r < ' ' || r >= 0x7f })
	return token == "" || unprintable || strings.TrimSpace(token) != token
}

// Own returns the tokens with all rights, which the node tries at other nodes.
func (t *Tokens) Own() []string {
	set := t.current.Load()
	if set == nil {
		return nil
	}
	return slices.Clone(set.own)
}

// required reports whether callers need a token. Once it is true, it stays true.
func (t *Tokens) required() bool {
	set := t.current.Load()
	return set != nil && set.required
}

// find returns the rights of a token, or nil if it is missing or wrong. Callers must need a token.
func (t *Tokens) find(token tokenSum) *rights { return t.current.Load().known[token] }

func sumOfRequest(r *http.Request) tokenSum { return sumOf(strings.TrimSpace(tokenOf(r))) }

// tokenOf returns the token that a request shows, or an empty string. A browser sends it as the password of the scheme Basic (RFC 7617), also
// for pages of other sites. Server.origin refuses their writes, but does not see the streams between nodes, so these need Bearer.
func tokenOf(r *http.Request) string {
	scheme, token, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	if strings.EqualFold(scheme, "Bearer") {
		return token
	}
	if isNodeStream(r.URL.Path) {
		return ""
	}

	_, password, _ := r.BasicAuth()
	return password
}

// challenges returns the header WWW-Authenticate. Basic makes a browser ask for the token, and send it with the requests of the live page.
func challenges(r *http.Request) []string {
	const bearer, basic = `Bearer realm="raftlab"`, `Basic realm="raftlab: the password is the token"`
	if quality(r, typeHTML) > 0 {
		return []string{basic, bearer}
	}
	return []string{bearer}
}

// recheckRead refuses a read whose token has lost a prefix while the read waited. Like a watch, a read that waits for a future index could
// otherwise return what was written after that.
func (t *Tokens) recheckRead(x *exchange) *failure {
	if !t.required() {
		return nil
	}

	now := t.find(sumOfRequest(x.r))
	if now == x.rights || now != nil && coversAll(now.read, x.rights.read) { // rights are immutable
		return nil
	}
	return unavailable("rights_changed", "the token lost permissions while this read was waiting; try again")
}

// coversAll reports whether each of `wanted` begins with one of the prefixes. A token may have thousands of them.
func coversAll(prefixes, wanted []string) bool {
	// If no prefix covers another one, only the last prefix up to a text can cover this text.
	var shortest []string
	for _, prefix := range slices.Sorted(slices.Values(prefixes)) {
		if len(shortest) == 0 || !strings.HasPrefix(prefix, shortest[len(shortest)-1]) {
			shortest = append(shortest, prefix)
		}
	}

	for _, text := range wanted {
		after, found := slices.BinarySearch(shortest, text)
		if !found && (after == 0 || !strings.HasPrefix(text, shortest[after-1])) {
			return false
		}
	}
	return true
}

// openStream is a watch, an event stream or the stream of another node, with the right that it needs.
type openStream struct {
	token tokenSum
	needs action
	keys  string
	end   func()
}

// guardStream calls end as soon as the token of a request may no longer do what its stream does. A stream can last for days, so it would
// otherwise go on reading. The function end must not block. The caller must call release after the stream.
func (t *Tokens) guardStream(r *http.Request, needs action, keys string, end func()) (release func()) {
	s := &openStream{sumOfRequest(r), needs, strings.Clone(keys), end} // a part of the URL would keep all of it in memory

	t.mu.Lock()
	defer t.mu.Unlock()
	if t.streams == nil {
		t.streams = map[*openStream]bool{}
	}
	t.streams[s] = true
	t.endIfRefused(s) // the tokens may have changed since the request began

	return func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		delete(t.streams, s)
	}
}

// guardNodeStream closes the connection of another node when its token is removed. The caller must call release after the stream.
func (t *Tokens) guardNodeStream(r *http.Request) (release func()) {
	conn, ok := r.Context().Value(connectionKey{}).(*connection)
	if !ok {
		return func() {}
	}

	// A node that also has a valid token moves its requests to a new stream meanwhile, so that none of them gets an unknown outcome.
	return t.guardStream(r, operate, "", func() {
		time.AfterFunc(3*transport.TokenCheckInterval, func() { _ = conn.TCPConn.Close() })
	})
}

func (t *Tokens) endIfRefused(s *openStream) {
	if !t.required() {
		return
	}

	r := t.find(s.token)
	if r == nil || r.permit(s.needs, s.keys) != nil {
		delete(t.streams, s)
		s.end()
	}
}
