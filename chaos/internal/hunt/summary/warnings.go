package summary

import (
	"fmt"
	"regexp"
	"slices"
)

// Warning is a group of record.Summary.Warnings of one kind. Its fields describe the first one.
type Warning struct {
	Run  string `json:"run"` // the scenario, or what a drawn run does
	Text string `json:"text"`
	Kind string `json:"kind,omitempty"` // if it is empty, the texts differ only in their numbers
	Dir  string `json:"dir,omitempty"`  // of the run, which the hunt keeps
	More int    `json:"more,omitempty"` // the number of the others
}

func (w Warning) String() string {
	if w.More > 0 {
		return fmt.Sprintf("%s: %s (%d times)", w.Run, w.Text, w.More+1)
	}
	return w.Run + ": " + w.Text
}

// warningsMax limits the runs that a hunt keeps for its warnings.
const warningsMax = 32

var figure = regexp.MustCompile(`\w*\d[\w.,µ]*`)

// alike reports whether two sentences differ only in words with digits, such as times, terms, ids and the names of nodes.
func alike(a, b string) bool { return figure.ReplaceAllString(a, "") == figure.ReplaceAllString(b, "") }

func (w Warning) resembles(other Warning) bool {
	return w.Kind == other.Kind && (w.Kind != "" || alike(w.Text, other.Text))
}

// Warn adds a warning to its group, and reports whether it has begun a new one.
func (s *Summary) Warn(w Warning) (isFirst bool) {
	i := slices.IndexFunc(s.Warnings, w.resembles)
	switch {
	case i >= 0:
		s.Warnings[i].More += 1 + w.More
	case len(s.Warnings) == warningsMax:
		s.UnlistedWarnings += 1 + w.More
	default:
		s.Warnings = append(s.Warnings, w)
		return true
	}
	return false
}
