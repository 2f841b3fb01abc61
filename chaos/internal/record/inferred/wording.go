package inferred

import (
	"regexp"
	"slices"
	"strings"

	"raftlab/internal/sets"
)

// A line can have the words of a victory without being one, as in "catch up on becoming leader: no". This file tells them apart.

// namesMax is the number of words in which two lines of one log statement may differ.
const namesMax = 2

var word = regexp.MustCompile(`[\pL\d]+`)

// wording is what the lines of one log statement share: their words without digits, and without the name of their node.
type wording []string

func wordingOf(one line) wording {
	return sets.Filter(word.FindAllString(one.Text, -1), func(w string) bool { return w != one.node && !strings.ContainsAny(w, "0123456789") })
}

func (w wording) resembles(other wording) bool {
	foreign := sets.Filter(w, func(own string) bool { return !slices.Contains(other, own) })
	return len(foreign) <= namesMax
}

// learnRoutine finds the lines without a term that each node has logged before the first fault.
func (r *roles) learnRoutine(lines []line, nodes int) {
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

// isVictory reports whether a line shows an election. Beside a usual phrase, it needs a term, a campaign before it, or the wording with
// which the first leader has won.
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

// termIn returns the term that the line of a victory names, or zero.
func (r *roles) termIn(one line) uint64 {
	group := r.elected.SubexpIndex("term")
	if group > 0 {
		return number(r.elected.FindStringSubmatch(one.Text)[group])
	}
	return highestTerm(strings.ToLower(one.Text))
}
