package deployment

import (
	"fmt"
	"time"
)

// Rotation counts the steps in which the credentials of a cluster have changed. Three steps lead from one generation to the next, as in
// "Certificates" of node/OPERATIONS.md: trust both, install the new certificates, and stop trusting the old generation.
type Rotation int

const rotationSteps = 3

// IsComplete reports whether the nodes trust only one generation.
func (r Rotation) IsComplete() bool { return r%rotationSteps == 0 }

// trusted returns the generations of tokens and CAs that the nodes accept.
func (r Rotation) trusted() []int {
	oldest := int(r / rotationSteps)
	if r.IsComplete() {
		return []int{oldest}
	}
	return []int{oldest, oldest + 1}
}

// issuing returns the generation of the nodes' certificates.
func (r Rotation) issuing() int { return int((r + 1) / rotationSteps) }

// Expiry returns when the nodes' certificates expire, which tells their generations apart.
func (r Rotation) Expiry() time.Time { return time.Date(2101, 1, 1+r.issuing(), 0, 0, 0, 0, time.UTC) }

// tokens returns the trusted variants of a token, and then the token itself.
func (r Rotation) tokens(token string) (all []string) {
	for _, generation := range r.trusted() {
		all = append(all, variant(token, generation))
	}
	return append(all, token)
}

func variant(token string, generation int) string { return fmt.Sprint(generation, "-", token) }

// RotatedToken is a token that a rotation has added or revoked.
type RotatedToken struct {
	Text      string
	IsRevoked bool
}

// RotatedTokens returns what a complete rotation has changed.
func (d Deployment) RotatedTokens(r Rotation) (changed []RotatedToken) {
	for _, token := range []string{d.Token(), d.ApplicationToken()} {
		if token != "" {
			changed = append(changed, RotatedToken{variant(token, r.issuing()-1), true}, RotatedToken{variant(token, r.issuing()), false})
		}
	}
	return changed
}
