package hunt

import (
	"bufio"
	"bytes"
	"encoding/json"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"raftlab/chaos/internal/judge/verdict"
	"raftlab/internal/harness/control"
)

// A signal is something that a run has reached or declared.
type signal struct {
	kind signalKind
	name string // the message of an assertion, or the place of a block
}

type signalKind int

const (
	declaredAssertion signalKind = iota // some run should reach it
	reachedAssertion
	executedBlock
)

type signals map[signal]bool

// readSignals returns the signals of a run. Files that cannot be read give none.
func readSignals(run verdict.Result) signals {
	s := signals{}
	if run.Dir == "" {
		return s
	}

	nodes, _ := filepath.Glob(filepath.Join(run.Dir, "nodes", "*"))
	for _, node := range nodes {
		eachLine(filepath.Join(node, control.AssertionsFile), s.addAssertion)
	}

	eachLine(filepath.Join(run.Dir, CoverageFile), func(line []byte) {
		if block, ran := bytes.CutSuffix(line, []byte(" 1")); ran {
			s[signal{executedBlock, string(block)}] = true
		}
	})
	return s
}

func eachLine(path string, do func([]byte)) {
	file, err := os.Open(path)
	if err != nil {
		return
	}
	defer file.Close()

	lines := bufio.NewScanner(file)
	lines.Buffer(nil, 1<<20)
	for lines.Scan() {
		do(lines.Bytes())
	}
}

// addAssertion reads a line of the SDK of Antithesis.
func (s signals) addAssertion(line []byte) {
	var wrapped struct {
		Assertion struct {
			Message        string
			Hit, Condition bool
			MustHit        bool `json:"must_hit"`
			Location       struct{ File string }
		} `json:"antithesis_assert"`
	}
	// Only the SDK's own assertion about the build of the program names no source file.
	if json.Unmarshal(line, &wrapped) != nil || wrapped.Assertion.Location.File == "" {
		return
	}

	if a := wrapped.Assertion; a.Hit && a.Condition {
		s[signal{reachedAssertion, a.Message}] = true
	} else if a.MustHit {
		s[signal{declaredAssertion, a.Message}] = true
	}
}

// unreached returns the assertions that some run should have reached.
func (s signals) unreached() (messages []string) {
	for declared := range s {
		if declared.kind == declaredAssertion && !s[signal{reachedAssertion, declared.name}] {
			messages = append(messages, declared.name)
		}
	}

	slices.Sort(messages)
	return messages
}

// AddSignals takes note of the assertions and the code that a run has reached. The caller holds the lock.
func (s *State) AddSignals(o *Outcome) { maps.Copy(s.reached, readSignals(o.Result)) }
