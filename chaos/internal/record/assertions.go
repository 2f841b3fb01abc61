package record

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"path/filepath"
	"slices"

	"raftlab/harness"
	"raftlab/internal/harness/control"
)

// This file reads the assertions that nodes write with the Antithesis SDK.

// Assertions summarizes the assertions that the nodes of a run have written.
type Assertions struct {
	Messages  int
	Violated  string   // the first violation; empty if there is none
	Unreached []string // assertions that at least one run must reach, and that no run of the same directory has reached
	// Violations describes the first violation of each assertion, by its message.
	Violations map[string]string
}

// assertion is a line of JSON that a node has written with the SDK of Antithesis. The SDK writes one line when an assertion is
// true for the first time, and one line when it is violated for the first time. At its start, a program can also write a line for
// each assertion in its code. In these lines, Hit is false.
type assertion struct {
	Type      string `json:"assert_type"` // always, sometimes or reachability
	Message   string
	Hit       bool // the program has reached the assertion
	MustHit   bool `json:"must_hit"` // at least one run must reach the assertion
	Condition bool // value of the asserted condition; false for code that must not be reached
	Location  struct {
		File string
		Line int `json:"begin_line"`
	}
	Details json.RawMessage
}

func (a assertion) violated() bool { return a.Hit && !a.Condition && a.Type != "sometimes" }

func parseAssertions(lines []byte) (all []assertion) {
	for line := range bytes.Lines(lines) {
		var wrapped struct {
			Assertion *assertion `json:"antithesis_assert"`
		}
		// Only the SDK's own assertion about the build of the program names no source file. The lab ignores this assertion.
		if json.Unmarshal(line, &wrapped) == nil && wrapped.Assertion != nil && wrapped.Assertion.Location.File != "" {
			all = append(all, *wrapped.Assertion)
		}
	}
	return all
}

func readAssertions(dir string) (found Assertions) {
	missing := map[string]bool{}
	messages := map[string]bool{}
	eachAssertion(filepath.Join(dir, "nodes"), func(node string, a assertion) {
		messages[a.Message] = true
		if a.MustHit {
			missing[a.Message] = true
		}
		if a.violated() && found.Violations[a.Message] == "" {
			text := fmt.Sprintf("%s violated %q (%s:%d) %s", node, a.Message, a.Location.File, a.Location.Line, string(a.Details))
			if found.Violated == "" {
				found.Violated = text
				found.Violations = map[string]string{}
			}
			found.Violations[a.Message] = text
		}
	})

	eachAssertion(filepath.Join(filepath.Dir(dir), "2*", "nodes"), func(_ string, a assertion) {
		if a.Hit && (a.Condition || a.violated()) {
			delete(missing, a.Message)
		}
	})

	found.Messages = len(messages)
	found.Unreached = slices.Sorted(maps.Keys(missing))
	return found
}

func eachAssertion(nodes string, do func(node string, a assertion)) {
	files, _ := filepath.Glob(filepath.Join(nodes, "*", control.AssertionsFile))
	for _, path := range files {
		lines, err := harness.ReadFile(filepath.Split(path))
		if err != nil {
			continue // the directory of another run may be incomplete
		}
		for _, a := range parseAssertions(lines) {
			do(filepath.Base(filepath.Dir(path)), a)
		}
	}
}
