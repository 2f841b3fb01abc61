// Package scope says what a hunt leaves out, for a cluster and for an application alike: what the system does not promise, and what is
// not possible.
package scope

import (
	"errors"
	"fmt"
	"strings"
)

// Gap is a part of the search that is not possible.
type Gap struct {
	What string `json:"what"`
	Why  string `json:"why"` // and what it would take
}

// The values of Gap.Why for what the user has left out. NotPromised is only the beginning of one.
const (
	Unnamed     = "not in --faults"
	NotPromised = "per the settings, the system does not guarantee "
)

// ErrNothing means that no fault is possible.
var ErrNothing = errors.New("no fault is possible")

// Nothing returns ErrNothing with the gaps as its reasons.
func Nothing(gaps []Gap) error {
	var reasons []string
	for _, gap := range gaps {
		reasons = append(reasons, gap.What+": "+gap.Why)
	}
	return fmt.Errorf("%w: %s", ErrNothing, strings.Join(reasons, "; "))
}
