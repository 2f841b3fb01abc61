package transport

import (
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"errors"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"raftlab/raft"
)

// tokens returns the current tokens of this node. Without any, it returns one empty token.
func (t *Transport) tokens() []string {
	var tokens []string
	if t.cfg.Tokens != nil {
		tokens = t.cfg.Tokens()
	}
	if len(tokens) == 0 {
		return []string{t.cfg.Token}
	}
	return tokens
}

// acceptedTokens is like tokens, but has no empty token.
func (t *Transport) acceptedTokens() []string {
	return slices.DeleteFunc(slices.Clone(t.tokens()), func(token string) bool { return strings.TrimSpace(token) == "" })
}

// TokenCheckInterval is how often a node looks whether its request streams still have a token that will stay.
const TokenCheckInterval = 500 * time.Millisecond

// renewForTokens replaces a request stream while a token is being replaced, or after that. A peer closes a stream whose token it has removed,
// and the requests on this stream would get an unknown outcome. `before` are the tokens that this node had when it opened the stream.
func (t *Transport) renewForTokens(ctx context.Context, key requestKey, r *requester, before []string) {
	ticker := time.NewTicker(TokenCheckInterval)
	defer ticker.Stop()

	for replaced := false; ; {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}

		switch {
		case replaced && r.closeIfIdle():
			r.end()
			return
		case len(before) > 1 || !slices.Equal(before, t.tokens()):
			t.forget(key, r)
			replaced = true
		}
	}
}

// requireToken refuses requests without a token of this node. If Config.Tokens has had a token and then returns none, as when its file is
// being written, the port stays closed.
func (t *Transport) requireToken(next http.Handler) http.Handler {
	var required atomic.Bool
	current := func() []string {
		tokens := t.acceptedTokens()
		if len(tokens) > 0 {
			required.Store(true)
		}
		return tokens
	}
	current()

	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		admitted := func() bool {
			known := slices.ContainsFunc(current(), func(token string) bool { return hasToken(r, token) })
			return known || !required.Load()
		}
		if admitted() {
			ended := make(chan struct{})
			defer close(ended)
			go closeIfRefused(r.Context().Value(connectionKey{}).(net.Conn), admitted, ended)

			next.ServeHTTP(w, r)
			return
		}

		t.refusals.Add(1)
		host, _, _ := net.SplitHostPort(r.RemoteAddr)
		t.cfg.Logger.Warn("refused a stream: the caller's token is missing or wrong", "host", host)
		w.Header().Set("WWW-Authenticate", "Bearer")
		t.cfg.Refuse(w, r, http.StatusUnauthorized, "transport: the token is missing or wrong; give all nodes the same Config.Token")
	})
}

type connectionKey struct{}

func withConnection(ctx context.Context, conn net.Conn) context.Context {
	return context.WithValue(ctx, connectionKey{}, conn)
}

// closeIfRefused ends a stream whose token is removed. It waits until a peer with a valid token has moved its requests; see renewForTokens.
func closeIfRefused(conn net.Conn, admitted func() bool, ended <-chan struct{}) {
	ticker := time.NewTicker(TokenCheckInterval)
	defer ticker.Stop()

	for admittedAt := time.Now(); time.Since(admittedAt) < 4*TokenCheckInterval; {
		select {
		case <-ended:
			return
		case <-ticker.C:
		}
		if admitted() {
			admittedAt = time.Now()
		}
	}
	_ = conn.Close()
}

// hasToken compares hashes, so that its duration reveals nothing about the token. net/http trims a header, and so the line end of a token.
func hasToken(r *http.Request, token string) bool {
	got := sha256.Sum256([]byte(r.Header.Get("Authorization")))
	want := sha256.Sum256([]byte(strings.TrimSpace("Bearer " + token)))
	return subtle.ConstantTimeCompare(got[:], want[:]) == 1
}

// tokensFor returns the tokens to try at a peer, at least one. While a token is replaced, the peer may know only some of them, so the
// one that it has refused last comes last.
func (t *Transport) tokensFor(peer raft.ID) []string {
	tokens := t.tokens()
	next, _ := t.nextToken.Load(peer)
	first := slices.IndexFunc(tokens, func(token string) bool { return token == next })
	first = max(first, 0)
	return slices.Concat(tokens[first:], tokens[:first])
}

// noteToken reports whether the result of a request says that the peer does not know the token. tokensFor then begins with another one.
func (t *Transport) noteToken(peer raft.ID, token string, err error) (unknown bool) {
	var refused *refusedError
	if !errors.As(err, &refused) || refused.status != http.StatusUnauthorized {
		return false
	}

	tokens := t.tokensFor(peer)
	next := (slices.Index(tokens, token) + 1) % len(tokens)
	t.nextToken.Store(peer, tokens[next])
	return true
}
