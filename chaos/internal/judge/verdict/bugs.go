package verdict

import (
	"regexp"
	"slices"
	"strings"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/observe/panics"
	"raftlab/chaos/internal/record/logs"
	"raftlab/linearizability"
)

// A harmless panic at each start must not hide another one, so the reports of bugs in a log have kinds. A kind is the first words of a
// report, without the times, numbers and addresses that differ between two runs. If the report has a stack, the kind has the
// function too.
const (
	kindWordsMax = 8
	kindsMax     = 8 // of one log, because a message can contain a word that changes
)

var (
	plainWord = regexp.MustCompile(`\b[A-Za-z]+\b`)
	// rustPlace matches what precedes the message of a panic in Rust. A long path must not use up the words of its kind.
	rustPlace = regexp.MustCompile(`^panicked at \S+:\d+:`)
)

func kindOf(message string) string {
	place := rustPlace.FindString(message)
	words := append(plainWord.FindAllString(place, -1), plainWord.FindAllString(message[len(place):], kindWordsMax)...)
	return strings.Join(words, " ")
}

func quoted(line string) string { return line[:min(len(line), fault.QuotedMax)] }

// Bug is the first report of its kind in the logs, such as a panic or a data race.
type Bug struct {
	Kind     string `json:"kind"`
	Function string `json:"function,omitempty"`
	Node     string `json:"node"`
	Line     string `json:"line"`
}

func (b Bug) isLike(other Bug) bool { return b.Kind == other.Kind && b.Function == other.Function }

// firstOfEachKind returns the reports of one log in their order.
func firstOfEachKind(node string, all []panics.Report) (bugs []Bug) {
	for _, report := range all {
		b := Bug{Kind: kindOf(report.Message), Function: report.Function, Node: node, Line: quoted(report.Text)}
		isStack := strings.HasPrefix(b.Kind, "goroutine") // it belongs to the report before it
		if !isStack && len(bugs) < kindsMax && !slices.ContainsFunc(bugs, b.isLike) {
			bugs = append(bugs, b)
		}
	}
	return bugs
}

// bugsOf returns Result.Bugs, without the reports for which an exit stands.
func bugsOf(all []nodeLog, exits ...logs.Exit) (bugs []Bug) {
	for _, log := range all {
		for _, b := range log.reports {
			standsForIt := func(exit logs.Exit) bool { return exit.IsSymptom() && exit.HasReason(b.Node, b.Line) }
			if b.Kind != "" && !slices.ContainsFunc(bugs, b.isLike) && !slices.ContainsFunc(exits, standsForIt) {
				bugs = append(bugs, b)
			}
		}
	}
	return bugs
}

// serverErrorsOf returns Result.ServerErrors. The function `served` names the node that answered.
func serverErrorsOf(ops []linearizability.Operation, served func(linearizability.Operation) string) (kinds map[string]string) {
	for i, op := range ops {
		if !op.Bug || len(kinds) == kindsMax {
			continue
		}
		if kinds == nil {
			kinds = map[string]string{}
		}
		if kind := kindOf(op.Error); kind != "" && kinds[kind] == "" {
			kinds[kind] = checkServerErrors(ops[i:i+1], served).Reason
		}
	}
	return kinds
}
