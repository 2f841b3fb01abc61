package hunt

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"raftlab/chaos/verdict"
	"raftlab/harness"
)

// A signal is a text that stands for something that a run has reached: a kind of log line, a change of a role, an error of a client, an
// assertion, or a block of code. Any system gives some of them.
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
		eachLine(filepath.Join(node, "log"), func(line []byte) { s["log "+template(line)] = true })
		eachLine(filepath.Join(node, harness.AssertionsFile), s.addAssertion)
		s.addRoles(filepath.Join(node, "status.jsonl"))
	}
	eachLine(filepath.Join(run.Dir, coverageFile), func(line []byte) {
		if block, ran := bytes.CutSuffix(line, []byte(" 1")); ran {
			s[executed+string(block)] = true
		}
	})
	eachLine(filepath.Join(run.Dir, harness.HistoryFile), func(line []byte) {
		if found := errorField.FindSubmatch(line); found != nil {
			s["error "+template(found[1])] = true
		}
	})
	return s
}

var errorField = regexp.MustCompile(`"error":"((?:[^"\\]|\\.)*)`)

// linesMax limits the time for a node that logs every request.
const linesMax = 500_000

func eachLine(path string, do func([]byte)) {
	file, err := os.Open(path)
	if err != nil {
		return
	}
	defer file.Close()
	lines := bufio.NewScanner(file)
	lines.Buffer(nil, 1<<20)
	for n := 0; n < linesMax && lines.Scan(); n++ {
		do(lines.Bytes())
	}
}

// templateWords is the number of words that tell kinds of lines apart. Later words are often the data of a request.
const templateWords = 12

// template returns the first words of a line that have only letters. Words with digits are times, addresses, indexes and ids.
func template(line []byte) string {
	var words []string
	for word := range strings.FieldsFuncSeq(string(line), func(r rune) bool { return r < '0' || r > '9' && r < 'A' || r > 'Z' && r < 'a' || r > 'z' }) {
		if len(word) > 2 && !strings.ContainsAny(word, "0123456789") && strings.Trim(word, "abcdef") != "" {
			if words = append(words, word); len(words) == templateWords {
				break
			}
		}
	}
	return strings.Join(words, " ")
}

// addRoles adds each sequence of three states that a node has passed through. A state is a role, and how far the term has jumped.
func (s signals) addRoles(path string) {
	var last []string
	var term uint64
	eachLine(path, func(line []byte) {
		var sample harness.Sample
		if json.Unmarshal(line, &sample) != nil {
			return
		}
		state := "away"
		if status := sample.Status; status != nil {
			state = status.Role
			if status.Term > term && term > 0 {
				state += fmt.Sprintf("+%d", min(status.Term-term, 3))
			}
			term = status.Term
		}
		if len(last) == 0 || !strings.HasPrefix(last[len(last)-1], state) || strings.Contains(state, "+") {
			last = append(last[max(0, len(last)-2):], state)
			s["roles "+strings.Join(last, " ")] = true
		}
	})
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

// add adds the signals of a run, and returns the number of the new ones.
func (s signals) add(run signals) int {
	before := len(s)
	maps.Copy(s, run)
	return len(s) - before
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
