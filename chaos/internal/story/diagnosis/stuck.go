package diagnosis

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"raftlab/chaos/internal/observe/panics"
	"raftlab/chaos/internal/record/liveness"
	"raftlab/chaos/internal/record/records"
)

// This file reads from a stall what tells its bug from others: who was stuck in which state, and which error the store has logged.

// errorsMax limits the errors of one stall.
const errorsMax = 8

// noStatus is the state of a node that does not answer.
const noStatus = "no status"

var (
	// errorLevel matches the level of a logger for errors, or a message that begins as one.
	errorLevel = regexp.MustCompile(`\b(ERROR|ERRO?|FATAL|PANIC|CRIT(ICAL)?|EMER|SEVERE)\b|^[EF]\d{4} \d|` +
		`(?i:(level|lvl|severity)\W{1,3}(error|fatal|panic|crit)|(^|[\d\]] )(error|fatal)\b|\[(error|fatal)\])`)

	// ofFault matches the errors that a fault causes in a correct store, beside those of panics.OfNetwork.
	ofFault = regexp.MustCompile(`(?i)\bEOF\b|no route|no such host|input/output error|I/O error|no space left|disk is full`)
)

// errorWords has a part of each match of errorLevel and thrown in lower case, because package regexp is too slow for each line of a log.
var errorWords = []string{"err", "fatal", "panic", "crit", "emer", "severe", "exception", "terminate", "assertion"}

func isError(line string) bool {
	lower := strings.ToLower(line)
	hasWord := slices.ContainsFunc(errorWords, func(word string) bool { return strings.Contains(lower, word) })
	mayBeOfGlog := strings.HasPrefix(line, "E") || strings.HasPrefix(line, "F")
	return (hasWord || mayBeOfGlog) && (errorLevel.MatchString(line) || thrown.MatchString(line))
}

// Identify returns the stall with its fields State, Error and Errors. A node that has ended by itself is not stuck, so its log does not count.
func Identify(run Run, s liveness.Stall, exits []Exit) liveness.Stall {
	stuck := s.Connected
	if s.Symptom == liveness.StuckFollower {
		stuck = []string{s.Follower}
	}

	s.State = cmp.Or(s.CommandName(), run.stateOf(stuck, s))

	run.Logs = maps.Clone(run.Logs)
	for _, exit := range exits {
		if exit.At < s.To {
			delete(run.Logs, exit.Node)
		}
	}

	for _, e := range run.errorsAround(s, stuck) {
		if s.Error == "" && !e.survived {
			s.Error = e.words
		}
		if len(s.Errors) < errorsMax || e.words == s.Error {
			s.Errors = append(s.Errors, e.words)
		}
	}
	return s
}

// stateOf returns the usual role during a stall of the node that was closest to leading.
func (r Run) stateOf(nodes []string, s liveness.Stall) string {
	rank := func(role string) int {
		return slices.IndexFunc([]string{noStatus, "follower", "candidate", leaderRole}, func(word string) bool { return strings.Contains(role, word) })
	}

	var roles []string
	for _, node := range nodes {
		roles = append(roles, r.usualRole(node, s))
	}
	if len(roles) == 0 {
		return noStatus
	}
	return slices.MaxFunc(roles, func(a, b string) int { return cmp.Or(rank(a)-rank(b), strings.Compare(a, b)) })
}

func (r Run) usualRole(node string, s liveness.Stall) string {
	counts := map[string]int{}
	usual := noStatus
	for _, sample := range r.Samples[node] {
		if sample.At < s.From || sample.At > s.To {
			continue
		}

		role := noStatus
		if sample.Status != nil {
			role = cmp.Or(shape(sample.Status.Role), noStatus)
		}
		counts[role]++
		if counts[role] > counts[usual] {
			usual = role
		}
	}
	return usual
}

// loggedError is one kind of error line around a stall.
type loggedError struct {
	words    string
	ofStuck  bool
	survived bool // a node that had logged it went on working, or the log has no times
	count    int
	first    time.Duration
}

// errorsAround returns the errors that no fault explains, the most telling first. Those of a stuck node count from its last progress on,
// and those of the other connected nodes only during the stall.
func (r Run) errorsAround(s liveness.Stall, stuck []string) (all []loggedError) {
	positions := map[string]int{}
	survived := map[string]bool{}

	for _, node := range slices.Sorted(maps.Keys(r.Logs)) {
		isStuck := slices.Contains(stuck, node)
		since := s.From - stallEdge
		if isStuck {
			since = min(since, r.lastProgress(node, s)-stallEdge)
		}

		for _, line := range r.Logs[node] {
			words := errorIn(node, line)
			isUntimed := line.At == 0
			if words == "" || line.At > s.To {
				continue
			}

			isEarlier := line.At < since
			survived[words] = survived[words] || isUntimed || isEarlier && r.advancesAfter(node, line.At)
			if isEarlier && !isUntimed || !isStuck && !slices.Contains(s.Connected, node) {
				continue
			}

			if _, known := positions[words]; !known {
				positions[words] = len(all)
				all = append(all, loggedError{words: words, first: line.At})
			}
			e := &all[positions[words]]
			e.count++
			e.ofStuck = e.ofStuck || isStuck
		}
	}

	for i, e := range all {
		all[i].survived = survived[e.words] && (e.count < repeatedMin || e.first == 0)
	}
	slices.SortStableFunc(all, func(a, b loggedError) int {
		return cmp.Or(falseFirst(b.ofStuck, a.ofStuck), falseFirst(b.count >= repeatedMin, a.count >= repeatedMin), cmp.Compare(a.first, b.first))
	})
	return all
}

// advancesAfter reports whether the process that ran on a node at a time has applied entries later. Without an applied index in its status,
// it is enough that the process still ran.
func (r Run) advancesAfter(node string, at time.Duration) bool {
	var applied uint64
	for _, sample := range r.Samples[node] {
		switch {
		case sample.At <= at:
		case sample.Status == nil || sample.Status.Applied < applied: // it may have been restarted
			return false
		case applied > 0 && sample.Status.Applied > applied:
			return true
		default:
			applied = sample.Status.Applied
		}
	}
	return applied == 0
}

// errorIn returns the words of a line, unless it is no error or a fault explains it.
func errorIn(node string, line records.LogLine) string {
	if !isOwnError(line.Text) {
		return ""
	}
	return wordsOf(node, line.Text)
}

// isOwnError reports whether a line is an error that no fault explains.
func isOwnError(line string) bool {
	if !isError(line) {
		return false
	}

	message := messageOf(line)
	return !panics.OfNetwork(message) && !ofFault.MatchString(message)
}

// lastProgress returns when a stuck follower last raised its applied index, or else when the cluster last acknowledged a write.
func (r Run) lastProgress(node string, s liveness.Stall) (at time.Duration) {
	middle := (s.From + s.To) / 2
	if s.Symptom != liveness.StuckFollower {
		for _, op := range r.Operations {
			if succeeded(op) && liveness.IsWrite(&op) && op.Return < middle {
				at = max(at, op.Return)
			}
		}
		return at
	}

	var applied uint64
	for _, sample := range r.Samples[node] {
		if sample.Status != nil && sample.At < middle && sample.Status.Applied != applied {
			applied = sample.Status.Applied
			at = sample.At
		}
	}
	return at
}
