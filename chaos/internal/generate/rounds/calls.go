package rounds

import (
	"regexp"
	"strings"

	"raftlab/chaos/internal/fault/chain"
	"raftlab/internal/backend/containers"
)

// This file tells the disk calls of a store apart.

// call is a place in the code of a store, as far as its disk can tell. The call before it separates the two fsyncs of one folder,
// and makes one call of all the writes of a loop.
type call struct {
	containers.DiskCall
	after containers.DiskCall
}

func (c call) String() string {
	text := describe(c.DiskCall)
	if c.after.Name != "" {
		text += " after " + describe(c.after)
	}
	return text
}

func describe(c containers.DiskCall) string { return c.Name + " of /" + c.File }

// admits reports whether a fault can happen at the call.
func (c call) admits(fault chain.Word) bool { return fault != chain.Hang || c.Name == "fsync" }

var (
	alphanumeric = regexp.MustCompile(`[[:alnum:]]+`)
	// A number, a hash, or a random suffix as from mkstemp(3).
	variable = regexp.MustCompile(`[0-9]|[a-z][A-Z]|[A-Z]{2}[a-z]`)
	// The word in a name such as snapshot12.
	leadingWord = regexp.MustCompile(`^[a-z]{2,}[g-z][a-z]*`)
)

// patternOf returns the name of a file with a star for each part that changes from one file of its kind to the next.
func patternOf(file string) string {
	return alphanumeric.ReplaceAllStringFunc(strings.TrimSuffix(file, "/"), func(part string) string {
		if !variable.MatchString(part) {
			return part
		}
		return leadingWord.FindString(part) + "*"
	})
}

// trace has the calls of one execution of a phase, in their order.
type trace struct {
	calls     []call
	isWhole   bool // no fault has cut it short
	valueSize int
}

func newTrace(recorded chain.Trace, valueSize int) trace {
	t := trace{isWhole: !recorded.Hit || len(recorded.Calls) == containers.SeenMax, valueSize: valueSize}

	var previous containers.DiskCall
	for _, seen := range recorded.Calls {
		seen.File = patternOf(seen.File)
		t.calls = append(t.calls, call{seen, previous})
		previous = seen
	}
	return t
}

// countedBy returns the calls that the number in the step of a fault counts.
func (t trace) countedBy(fault chain.Word) (calls []call) {
	for _, c := range t.calls {
		if c.admits(fault) {
			calls = append(calls, c)
		}
	}
	return calls
}
