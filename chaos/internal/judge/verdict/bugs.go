package verdict

import (
	"regexp"
	"slices"
	"strings"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/observe/panics"
	"raftlab/chaos/internal/story/diagnosis"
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

// bugReport is the first line of a log that has a kind.
type bugReport struct{ kind, line string }

// bugReports has the reports of a log in their order. The unused elements are zero.
type bugReports [kindsMax]bugReport

func firstOfEachKind(all []panics.Report) (reports bugReports) {
	seen := map[string]bool{}
	for _, report := range all {
		kind := panics.Named(kindOf(report.Message), report.Function)
		if seen[kind] || strings.HasPrefix(kind, "goroutine") || len(seen) == kindsMax { // a stack belongs to the report before it
			continue
		}
		reports[len(seen)] = bugReport{kind, quoted(report.Text)}
		seen[kind] = true
	}
	return reports
}

// bugsOf returns Result.Bugs, without the reports for which an exit stands.
func bugsOf(logs []NodeLog, exits ...diagnosis.Exit) (bugs map[string]string) {
	for _, log := range logs {
		for _, report := range log.reports {
			standsForIt := func(exit diagnosis.Exit) bool { return exit.IsSymptom() && exit.HasReason(log.Node, report.line) }
			if report.kind == "" || bugs[report.kind] != "" || slices.ContainsFunc(exits, standsForIt) {
				continue
			}
			if bugs == nil {
				bugs = map[string]string{}
			}
			bugs[report.kind] = log.Node + ": " + report.line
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
