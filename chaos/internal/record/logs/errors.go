package logs

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"raftlab/chaos/internal/observe/panics"
	"raftlab/chaos/internal/record/records"
	"raftlab/internal/sets"
	"raftlab/internal/text/mask"
)

// This file finds the kinds of errors in the logs of a run. A team lists them in known.yml, so one place in a program must give the same
// words with each seed.

// LoggedError is a kind of error that no fault explains.
type LoggedError struct {
	Words string        `json:"words"`
	At    time.Duration `json:"at_ns,omitempty"` // of its first line; zero if the log has no times
}

const (
	// errorKindsMax limits the errors of a run, because a message can have a word that always changes.
	errorKindsMax = 100
	// furtherErrors stands for those beyond the limit.
	furtherErrors = "too many kinds of errors to list"
)

// ErrorsOf returns the kinds of errors in the logs of a run, the earliest first. It leaves out the reasons of exits and the reports of
// bugs, which have identities of their own.
func ErrorsOf(logs map[string][]records.LogLine, exits []Exit, reports []string) (all []LoggedError) {
	nodes := slices.Sorted(maps.Keys(logs))
	told := sets.Map(reports, mask.Plain)
	for _, exit := range exits {
		if !exit.Graceful {
			told = append(told, exit.Line)
		}
	}

	first := map[string]time.Duration{}
	for _, node := range nodes {
		for _, line := range logs[node] {
			if !isOwnError(mask.Plain(line.Text)) {
				continue
			}

			words := errorWordsOf(line.Text, nodes)
			at, isKnown := first[words]
			if words == "" || isKnown && at <= line.At {
				continue
			}

			quoted := strings.TrimSuffix(QuoteReason(line.Text), "…")
			if !slices.ContainsFunc(told, func(text string) bool { return strings.Contains(text, quoted) }) {
				first[words] = line.At
			}
		}
	}

	for words, at := range first {
		all = append(all, LoggedError{Words: words, At: at})
	}
	slices.SortFunc(all, func(a, b LoggedError) int { return cmp.Or(cmp.Compare(a.At, b.At), strings.Compare(a.Words, b.Words)) })
	if len(all) > errorKindsMax {
		all = append(all[:errorKindsMax], LoggedError{Words: furtherErrors, At: all[errorKindsMax].At})
	}
	return all
}

var (
	// namedValue matches a field whose value is one word, and quotedValue such a word in quotes.
	namedValue  = regexp.MustCompile(`([\w.-]+)=("[^"\s]*"|[^\s"]+)`)
	quotedValue = regexp.MustCompile(`"[^"\s]*"|\B'[^'\s]*'`)
	// withDigit matches a number with all that is attached to it, as in an address, a path or a UUID.
	withDigit = regexp.MustCompile(`[^\s"',=:(){}\[\]]*\pN[^\s"',=:(){}\[\]]*`)
	// onlyHex matches a short hash that has no digit by chance.
	onlyHex = regexp.MustCompile(`\b([a-f]{4,}|[A-F]{4,})\b`)
)

// errorWordsOf returns the words of a line without its values: numbers, names of nodes, keys, and whatever else the program has filled in.
// The value of a field for an error stays.
func errorWordsOf(line string, nodes []string) string {
	text := namedValue.ReplaceAllStringFunc(withoutStamps(line), func(field string) string {
		name, value, _ := strings.Cut(field, "=")
		if slices.Contains(errorFields, name) {
			return name + " " + strings.Trim(value, `"`)
		}
		return name
	})
	if !strings.HasPrefix(text, "{") {
		text = quotedValue.ReplaceAllString(text, " ")
	}

	text = withDigit.ReplaceAllString(text, " ")
	for _, node := range nodes {
		text = withoutName(node, text)
	}
	return firstWords(onlyHex.ReplaceAllString(text, " "), reasonWordsMax)
}

var (
	// errorLevel matches the level of a logger for errors, or a message that begins as one.
	errorLevel = regexp.MustCompile(`\b(ERROR|ERRO?|FATAL|PANIC|CRIT(ICAL)?|EMER|SEVERE)\b|^[EF]\d{4} \d|` +
		`(?i:(level|lvl|severity)\W{1,3}(error|fatal|panic|crit)|(^|[\d\]] )(error|fatal)\b|\[(error|fatal)\])`)

	// ofFault matches the errors that a fault causes in a correct store, beside those of panics.OfNetwork.
	ofFault = regexp.MustCompile(`(?i)\bEOF\b|no route|no such host|input/output error|I/O error|no space left|disk is full`)
)

// errorWords has a part of each match of errorLevel and thrown in lower case, because package regexp is too slow for each line of a log.
var errorWords = []string{"err", "fatal", "panic", "crit", "emer", "severe", "exception", "terminate", "assertion"}

// IsError reports whether a line has the level of an error, or names an exception.
func IsError(line string) bool {
	lower := strings.ToLower(line)
	hasWord := slices.ContainsFunc(errorWords, func(word string) bool { return strings.Contains(lower, word) })
	mayBeOfGlog := strings.HasPrefix(line, "E") || strings.HasPrefix(line, "F")
	return (hasWord || mayBeOfGlog) && (errorLevel.MatchString(line) || thrown.MatchString(line))
}

// ErrorIn returns the words of a line, unless it is no error or a fault explains it.
func ErrorIn(node string, line records.LogLine) string {
	if !isOwnError(line.Text) {
		return ""
	}
	return WordsOf(node, line.Text)
}

// isOwnError reports whether a line is an error that no fault explains.
func isOwnError(line string) bool {
	if !IsError(line) {
		return false
	}

	message := messageOf(line)
	return !panics.OfNetwork(message) && !ofFault.MatchString(message)
}
