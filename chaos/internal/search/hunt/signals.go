package hunt

import (
	"bufio"
	"bytes"
	"encoding/json"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"raftlab/chaos/verdict"
	"raftlab/harness"
)

// A signal is a text that stands for something that a run has reached: an assertion, or a block of code.
type signals map[string]bool

// declared begins the signal of an assertion that some run should reach, and reached the signal of an assertion that a run has reached.
const declared, reached = "declared ", "assertion "

// executed begins the signal of a block of code.
const executed = "code "

// readSignals returns the signals of a run. Files that cannot be read give none.
func readSignals(run verdict.Result) signals {
	s := signals{}
	if run.Dir == "" {
		return s
	}
	nodes, _ := filepath.Glob(filepath.Join(run.Dir, "nodes", "*"))
	for _, node := range nodes {
		eachLine(filepath.Join(node, harness.AssertionsFile), s.addAssertion)
	}
	eachLine(filepath.Join(run.Dir, coverageFile), func(line []byte) {
		if block, ran := bytes.CutSuffix(line, []byte(" 1")); ran {
			s[executed+string(block)] = true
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
		} `json:"antithesis_assert"`
	}
	if json.Unmarshal(line, &wrapped) != nil {
		return
	}
	if a := wrapped.Assertion; a.Hit && a.Condition {
		s[reached+a.Message] = true
	} else if a.MustHit {
		s[declared+a.Message] = true
	}
}

// unreached returns the assertions that some run should have reached.
func (s signals) unreached() (messages []string) {
	for _, signal := range slices.Sorted(maps.Keys(s)) {
		if message, ok := strings.CutPrefix(signal, declared); ok && !s[reached+message] {
			messages = append(messages, message)
		}
	}
	return messages
}
