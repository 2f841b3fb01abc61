package server

import (
	"fmt"
	"regexp"
	"slices"
	"unicode/utf8"

	"raftlab/node/internal/kv"
)

// Grant is a token that may use only the keys with some prefixes. The empty prefix covers all keys.
type Grant struct {
	// Name stands for the token in logs and refusals. It has 1 to 64 letters, digits, dots, hyphens or underscores. Grants with the same
	// name share their idempotency keys, so a retry may use the next token of an application.
	Name  string
	Token string
	Read  []string // prefixes of the keys that the token may read
	Write []string // prefixes of the keys that the token may read and write
}

var grantName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$`)

// addGrants adds the grants to the other tokens. No error shows a token.
func (s *tokenSet) addGrants(grants []Grant) error {
	secret := map[tokenSum]bool{}
	for _, g := range grants {
		secret[sumOf(g.Token)] = true
	}

	for i, g := range grants {
		nameIsToken := secret[sumOf(g.Name)] || s.known[sumOf(g.Name)] != nil
		other := s.known[sumOf(g.Token)]

		switch {
		case nameIsToken:
			return fmt.Errorf("server: the name of token %d is itself a token; choose another name, because names appear in logs", i+1)
		case !grantName.MatchString(g.Name):
			return fmt.Errorf("server: the name of token %d must be 1 to 64 letters, digits, dots, hyphens or underscores, starting with a letter or digit", i+1)
		case unfitForHeader(g.Token):
			return fmt.Errorf("server: token %s must be non-empty printable ASCII without leading or trailing spaces", g.Name)
		case other != nil:
			return fmt.Errorf("server: %s and %s have the same token; each needs its own", other.name, g.Name)
		case slices.ContainsFunc(slices.Concat(g.Read, g.Write), fitsNoKey):
			return fmt.Errorf("server: each prefix of token %s must be at most %d bytes of UTF-8", g.Name, kv.KeyBytesMax)
		}
		s.known[sumOf(g.Token)] = &rights{name: g.Name, ofGrant: true, read: slices.Concat(g.Write, g.Read), write: slices.Clone(g.Write)}
	}
	return checkNeighbours(grants)
}

func fitsNoKey(prefix string) bool { return len(prefix) > kv.KeyBytesMax || !utf8.ValidString(prefix) }
