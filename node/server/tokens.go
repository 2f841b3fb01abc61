package server

import (
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"errors"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
)

// Tokens holds the tokens of a node, which can be replaced while the node runs. The zero value has no token, so every caller has all
// rights. Tokens is safe for concurrent use.
type Tokens struct {
	mu      sync.Mutex // orders the calls of Set
	current atomic.Pointer[tokenSet]
}

// tokenSet is immutable, so a request needs no lock.
type tokenSet struct {
	known []*knownToken
	own   []string // the tokens with all rights
}

type knownToken struct {
	sum    [sha256.Size]byte
	rights rights
	life   context.Context // ends when the token is removed
	end    context.CancelFunc
}

// Set replaces all tokens. The three lists give the rights of Config.Token, Config.AppToken and Config.ReadToken. Set ends the watches and
// event streams of each token that it removes. After an error, the old tokens stay.
func (t *Tokens) Set(all, app, read []string) error {
	t.mu.Lock()
	defer t.mu.Unlock()

	old := t.known()
	if len(all) == 0 && len(old) > 0 {
		return errors.New("server: a token with all rights must remain, because without it every caller has all rights")
	}
	err := checkTokens(all, app, read)
	if err != nil {
		return err
	}

	next := &tokenSet{own: slices.Clone(all)}
	for level, tokens := range [][]string{readKeys: read, writeKeys: app, allRights: all} {
		for _, token := range tokens {
			next.known = append(next.known, keepOrCreate(old, token, rights(level)))
		}
	}
	t.current.Store(next)

	for _, token := range old {
		if !slices.Contains(next.known, token) {
			token.end()
		}
	}
	return nil
}

func checkTokens(all, app, read []string) error {
	lesser := slices.Concat(app, read)
	overlap := func(a, b []string) bool {
		return slices.ContainsFunc(a, func(token string) bool { return slices.Contains(b, token) })
	}

	switch {
	case slices.ContainsFunc(slices.Concat(all, lesser), unfitForHeader):
		return errors.New("server: each Token must be printable ASCII without spaces around it, because it is sent in a header")
	case len(all) == 0 && len(lesser) > 0:
		return errors.New("server: AppToken and ReadToken need Token, because without it every caller has all rights")
	case overlap(all, lesser), overlap(app, read):
		return errors.New("server: Token, AppToken and ReadToken must differ")
	}
	return nil
}

func unfitForHeader(token string) bool {
	unprintable := strings.ContainsFunc(token, func(r rune) bool { return r < ' ' || r >= 0x7f })
	return token == "" || unprintable || strings.TrimSpace(token) != token
}

// keepOrCreate takes a token that stays from the old ones, so that its streams go on.
func keepOrCreate(old []*knownToken, token string, r rights) *knownToken {
	sum := sha256.Sum256([]byte(token))
	for _, known := range old {
		if known.sum == sum && known.rights == r {
			return known
		}
	}

	life, end := context.WithCancel(context.Background())
	return &knownToken{sum: sum, rights: r, life: life, end: end}
}

// Own returns the tokens with all rights, which the node tries at other nodes.
func (t *Tokens) Own() []string {
	set := t.current.Load()
	if set == nil {
		return nil
	}
	return slices.Clone(set.own)
}

func (t *Tokens) known() []*knownToken {
	set := t.current.Load()
	if set == nil {
		return nil
	}
	return set.known
}

// required reports whether callers need a token. Once it is true, it stays true.
func (t *Tokens) required() bool { return len(t.known()) > 0 }

// find returns the token of a request, or nil if it is missing or wrong.
func (t *Tokens) find(r *http.Request) *knownToken {
	sum := sha256.Sum256([]byte(strings.TrimSpace(tokenOf(r)))) // hashes have equal lengths, so the duration of their comparison reveals nothing about the token
	for _, known := range t.known() {
		if subtle.ConstantTimeCompare(sum[:], known.sum[:]) == 1 {
			return known
		}
	}
	return nil
}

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

// lifeOf returns a context that ends when the token of a request no longer has the rights with which the request began. A stream can
// last for days, so a removed token would otherwise go on reading.
func (t *Tokens) lifeOf(x *exchange) context.Context {
	if !t.required() {
		return context.Background()
	}

	known := t.find(x.r)
	if known != nil && known.rights >= x.rights {
		return known.life
	}

	ended, end := context.WithCancel(context.Background())
	end()
	return ended
}

// listOf converts a token of Config, which may be empty, for Tokens.Set.
func listOf(token string) []string {
	if token == "" {
		return nil
	}
	return []string{token}
}
