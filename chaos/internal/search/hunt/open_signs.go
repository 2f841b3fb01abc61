package hunt

import (
	"slices"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/humanize"
)

// OpenSign is a weak sign of a run whose control has no result, for example because the hunt has ended. It is no finding, but it prevents a
// PASS until the project has shown it without faults.
type OpenSign struct {
	application.Trouble
	After string `json:"after,omitempty"` // the last entry that may have caused it
	Dir   string `json:"run"`
}

// addOpenSigns removes the signs that the baseline of a run explains, and adds those that the run leaves open. It keeps such a run.
func (t *Table) addOpenSigns(o *outcome) {
	seen := o.Application
	explained := func(s OpenSign) bool {
		// A short baseline may lack a habit only because it has not seen it yet. What it has seen counts at any length.
		lacksHabit := s.Symptom == application.Disconnected || s.Symptom == application.Stalls
		tooShort := lacksHabit && seen.Uncontrolled(s.Trouble)
		return seen.Usual(s.Trouble) && !tooShort
	}
	t.OpenSigns = slices.DeleteFunc(t.OpenSigns, explained)

	for _, trouble := range seen.Troubles() {
		same := func(s OpenSign) bool { return s.String() == trouble.String() }
		if !seen.Uncontrolled(trouble) || slices.ContainsFunc(t.OpenSigns, same) {
			continue
		}

		sign := OpenSign{Trouble: trouble, Dir: o.Dir}
		for _, group := range o.blamed([]string{trouble.Check()}) {
			sign.After = group.String()
		}
		t.OpenSigns = append(t.OpenSigns, sign)
		o.kept = true
	}
}

// openSign tells the first of the open signs. It is empty if there is none.
func (t *Table) openSign() string {
	if len(t.OpenSigns) == 0 {
		return ""
	}

	sign := t.OpenSigns[0]
	return humanize.Printable(sign.text()) + "; this is a finding if a run without faults lacks it, but that run has no result; " +
		"see " + sign.Dir + ", or give the hunt more time with --for"
}

// openSignsSection returns the part of the page that lists all of them.
func (t *Table) openSignsSection() string {
	if len(t.OpenSigns) == 0 {
		return ""
	}

	text := "\nEach of these signs is a finding if a run without faults lacks it, but that run has no result:\n\n"
	for _, sign := range t.OpenSigns {
		text += "- " + markdown(OtherRun{Reason: sign.text(), Dir: sign.Dir}.line()) + "\n"
	}
	return text
}

func (s OpenSign) text() string {
	if s.After == "" {
		return s.String()
	}
	return "after " + s.After + ", " + s.String()
}
