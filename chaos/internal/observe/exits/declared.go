package exits

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode"
)

// Declarations say how a store ends on purpose. Each matches the last words alone, after their code, or after the kind of their cause
// too: "no quorum", "code 255: no quorum" or "removal, code 255: no quorum". Each may be nil.
type Declarations struct {
	// Deliberate exits need no cause.
	Deliberate *regexp.Regexp `json:"deliberate,omitempty"`
	// Expected exits still need one. So raftd may refuse a log that the lab has damaged, and no other.
	Expected *regexp.Regexp `json:"expected,omitempty"`
}

// Compile returns the pattern of a declaration, or nil for an empty text.
func Compile(text string) (*regexp.Regexp, error) {
	if text == "" {
		return nil, nil
	}

	pattern, err := regexp.Compile(text)
	if err == nil && pattern.MatchString("") {
		return nil, errors.New("the pattern matches an empty line and would hide crashes; match text that the node logs before it exits")
	}
	return pattern, err
}

func (j Judged) matches(pattern *regexp.Regexp) bool {
	withCode := fmt.Sprintf("code %d: %s", j.Code, j.Line)
	texts := []string{j.Line, withCode}
	if j.Cause.Kind != "" {
		texts = append(texts, fmt.Sprintf("%s, %s", j.Cause.Kind, withCode))
	}
	return pattern != nil && slices.ContainsFunc(texts, pattern.MatchString)
}

// killed begins the declaration of a node that the lab has to kill.
const killed = "killed: "

// isKillIn ignores the last words, so that the declaration of an exit does not accept a node that logs them and hangs.
func (j Judged) isKillIn(pattern *regexp.Regexp) bool {
	return pattern != nil && strings.HasPrefix(pattern.FindString(killed+j.Cause.Why), killed)
}

// Pattern returns a declaration that accepts the exit, and little else.
func (j Judged) Pattern() string {
	if j.Verdict == Killed {
		return "^" + killed + regexp.QuoteMeta(j.Cause.Why)
	}

	start := fmt.Sprintf("^code %d:", j.Code)
	if j.Cause.Kind != "" {
		start = fmt.Sprintf("^%s, code %d:", j.Cause.Kind, j.Code)
	}
	words := PatternOf(j.Line)
	if words == "" || j.isClean() { // the last line of a clean exit is seldom its reason
		return start
	}
	return start + ".*" + words
}

// variable matches a part of a line that has a digit, such as a time, an address or the name of a node. It includes the dollar sign,
// which a compose file would replace.
var variable = regexp.MustCompile(`[\w:./+-]*[\d$][\w:./+-]*|…`)

// PatternOf returns a pattern for a line of a log that also matches it at another time and node.
func PatternOf(line string) string {
	var parts []string
	for _, part := range variable.Split(line, -1) {
		if strings.ContainsFunc(part, unicode.IsLetter) {
			parts = append(parts, regexp.QuoteMeta(strings.TrimSpace(part)))
		}
	}
	return strings.Join(parts, ".*")
}

// Line returns the line for x-raftlab that adds patterns to a field. The present value of the field may be nil.
func Line(field string, present *regexp.Regexp, patterns ...string) string {
	patterns = append(Patterns(present), patterns...)
	return fmt.Sprintf("%s: '%s'", field, strings.ReplaceAll(strings.Join(patterns, "|"), "'", "''"))
}

// Patterns returns the value of a field as a compose file has it. The value may be nil.
func Patterns(value *regexp.Regexp) []string {
	if value == nil {
		return nil
	}
	return []string{strings.ReplaceAll(value.String(), "$", "$$")}
}
