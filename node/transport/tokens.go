package transport

import (
	"errors"
	"net/http"
	"slices"

	"raftlab/raft"
)

// tokensFor returns the tokens to try at a peer, at least one. While a token is replaced, the peer may know only some of them, so the
// one that it has refused last comes last.
func (t *Transport) tokensFor(peer raft.ID) []string {
	var tokens []string
	if t.cfg.Tokens != nil {
		tokens = t.cfg.Tokens()
	}
	if len(tokens) == 0 {
		return []string{t.cfg.Token}
	}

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
