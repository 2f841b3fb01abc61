package inferred

import (
	"regexp"
	"slices"
	"strings"

	"raftlab/internal/sets"
)

// A log line can match a leader phrase without announcing a victory, as in "catch up on becoming leader: no". This file filters out such
// lines. It changes only roles.routine.

// namesMax is the number of words, such as peer names, in which two lines can differ and still come from the same log statement.
const namesMax = 2

var word = regexp.MustCompile(`[\pL\d]+`)

// wording identifies the log statement behind a line. It has the line's words, except for the node's own name and words with digits.
type wording []string

func wordingOf(one line) wording {
	return sets.Filter(word.FindAllString(one.Text, -1), func(w string) bool { return w != one.node && !strings.ContainsAny(w, "0123456789") })
}

func (w wording) resembles(other wording) bool {
	return len(sets.Except(w, other)) <= namesMax
}

// learnStartupLines adds to r.routine the lines that match the leader pattern, name no term, and were logged by every node before the
// first fault. Not all nodes can have won, so these lines aren't victories.
func (r *roles) learnStartupLines(lines []line, nodes int) {
	loggedBy := map[string][]string{}
	for _, one := range lines {
		if !r.elected.MatchString(one.Text) || r.termIn(one) > 0 {
			continue
		}

		words := wordingOf(one)
		key := strings.Join(words, " ")
		if slices.Contains(loggedBy[key], one.node) {
			continue
		}

		loggedBy[key] = append(loggedBy[key], one.node)
		if nodes > 1 && len(loggedBy[key]) == nodes {
			r.routine = append(r.routine, words)
		}
	}
}

// isVictory reports whether a line announces that its node won an election. It must match the leader pattern, and not be a startup line.
// A match of the user's own pattern is enough. A built-in phrase also needs a term in the line, a preceding campaign, or the same wording
// as the first leader's victory, once that is known.
func (r *roles) isVictory(one line) bool {
	if !r.elected.MatchString(one.Text) {
		return false
	}

	words := wordingOf(one)
	if slices.ContainsFunc(r.routine, func(routine wording) bool { return slices.Equal(routine, words) }) {
		return false
	}

	isDeclared := !slices.Contains(leaderPhrases, r.elected)
	isSupported := r.termIn(one) > 0 || r.nodes[one.node].role == candidate
	return isDeclared || isSupported || r.genuine == nil || words.resembles(r.genuine)
}

// termIn returns the term in a line that matches the leader pattern, or zero if it names none.
func (r *roles) termIn(one line) uint64 {
	group := r.elected.SubexpIndex("term")
	if group > 0 {
		return number(r.elected.FindStringSubmatch(one.Text)[group])
	}
	return highestTerm(strings.ToLower(one.Text))
}
