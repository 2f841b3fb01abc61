// Package store reads what the store directory of a Jepsen test says about the test, beside its history.
package store

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"raftlab/linearizability/internal/source"
)

// Files are the files of a store directory that contain the history. The first is the most exact: a jepsen.log has the
// order in which threads wrote their lines, and a history.txt has no times.
var Files = []string{"history.edn", "history.edn.gz", "history.json", "history.txt", "jepsen.log", "jepsen.log.gz"}

// Test describes a test. A field is empty if the directory does not tell.
type Test struct {
	Workload string   // of Maelstrom, such as "lin-kv"; other tests give their own meaning to their names
	Levels   []string // the isolation levels that the test has checked
	Valid    string   // the verdict of the test's own checker: "true", "false" or ":unknown"
}

// Around describes the test to which a history file belongs. A missing or unreadable neighbour says nothing.
func Around(history string) (t Test) {
	dir, name := filepath.Dir(history), filepath.Base(history)
	if !slices.Contains(Files, name) {
		return t
	}
	for _, log := range []string{"jepsen.log", "jepsen.log.gz"} {
		if text, err := source.FileIn(dir, log); err == nil {
			t = OfLog(text)
			break
		}
	}
	if text, err := source.FileIn(dir, "results.edn"); err == nil {
		t.Valid = valid(text)
	}
	return t
}

// commandLine matches what jepsen.core/log-test-start! writes before the first operation.
var commandLine = regexp.MustCompile(`jepsen\.core(?::| -) Command line:\r?\n(.*)`)

// startBytes is the part of a log that has the command line and the settings of the test.
const startBytes = 1 << 16

// OfLog reads the command line in a jepsen.log. The options are those of src/maelstrom/core.clj in Maelstrom, where --bin is required
// and lin-kv is the default workload.
func OfLog(text string) (t Test) {
	text = text[:min(len(text), startBytes)]
	line := commandLine.FindStringSubmatch(text)
	if line == nil {
		return t
	}
	words := shellWord.FindAllString(line[1], -1)
	if _, maelstrom := option(words, "--bin"); maelstrom {
		var named bool
		t.Workload, named = option(words, "-w", "--workload")
		if !named && strings.Contains(text, "maelstrom.") {
			t.Workload = "lin-kv"
		}
	}
	levels, _ := option(words, "--consistency-models")
	t.Levels = strings.FieldsFunc(levels, func(r rune) bool { return r == ',' || r == ' ' })
	return t
}

// shellWord matches an argument. Jepsen puts double quotes around those with spaces.
var shellWord = regexp.MustCompile(`(?:"(?:[^"\\]|\\.)*"|\S)+`)

// option returns the last value of an option, in the forms of clojure.tools.cli: -w a, -wa, --workload a and --workload=a.
func option(words []string, names ...string) (value string, found bool) {
	for i, word := range words {
		if word == "--" {
			break
		}
		word = strings.Trim(word, `"`)
		for _, name := range names {
			rest, begins := strings.CutPrefix(word, name)
			switch {
			case !begins:
			case rest == "" && i+1 < len(words):
				value, found = strings.Trim(words[i+1], `"`), true
			case len(name) == 2 || strings.HasPrefix(rest, "="):
				value, found = strings.TrimPrefix(rest, "="), true
			}
		}
	}
	return strings.Clone(value), found
}

// token matches a string, a character, a bracket or a word of EDN.
var token = regexp.MustCompile(`"(?:[^"\\]|\\.)*"|\\.|[{}\[\]()]|[^\s,{}\[\]()"]+`)

// valid returns the field :valid? of the workload in a results.edn, or else that of the whole test. The latter is also false if
// a checker of statistics or logs has failed.
func valid(text string) (verdict string) {
	var open []string // for each open bracket, the word before it
	previous := ""
	for at := token.FindStringIndex(text); at != nil; at = token.FindStringIndex(text) {
		word := text[at[0]:at[1]]
		text = text[at[1]:]
		switch {
		case strings.Contains("{[(", word):
			open = append(open, previous)
		case strings.Contains("}])", word):
			open = open[:max(0, len(open)-1)]
		case previous == ":valid?" && len(open) == 2 && open[1] == ":workload":
			return strings.Clone(word)
		case previous == ":valid?" && len(open) == 1:
			verdict = strings.Clone(word)
		}
		previous = word
	}
	return verdict
}
