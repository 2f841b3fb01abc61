package exits

import (
	"errors"
	"fmt"
	"regexp"
)

// Declarations say how a store ends on purpose. Each matches the last words, alone or after their code: "code 255: no quorum". Each may be nil.
type Declarations struct {
	// Deliberate exits need no cause.
	Deliberate *regexp.Regexp `json:"deliberate,omitempty"`
	// Expected exits still need one, but give no warning. So raftd may refuse a log that the lab has damaged, and no other.
	Expected *regexp.Regexp `json:"expected,omitempty"`
}

// Compile returns the pattern of a declaration, or nil for an empty text.
func Compile(text string) (*regexp.Regexp, error) {
	if text == "" {
		return nil, nil
	}

	pattern, err := regexp.Compile(text)
	if err == nil && pattern.MatchString("") {
		return nil, errors.New("the pattern matches an empty line, and would hide crashes; give words that the node logs before it exits")
	}
	return pattern, err
}

func (e Exit) matches(pattern *regexp.Regexp) bool {
	return pattern != nil && (pattern.MatchString(e.Line) || pattern.MatchString(fmt.Sprintf("code %d: %s", e.Code, e.Line)))
}
