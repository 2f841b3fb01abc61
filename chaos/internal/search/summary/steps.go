package summary

import (
	"cmp"
	"fmt"
	"strings"

	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/search/ledger"
	"raftlab/chaos/internal/steps"
	"raftlab/internal/sets"
)

// This file tells what the faults at the steps of an application have shown.

// StepStory has the messages of a request that got a fault, and those of the same request without it.
type StepStory struct {
	Strike    steps.Strike `json:"strike"`
	Condition string       `json:"condition"` // see steps.Strike.Condition
	Lines     []steps.Line `json:"lines"`
	Usual     []steps.Line `json:"without_fault,omitempty"` // empty for a step in the background
}

// diagram returns the lines of the sequence diagram as text. It is empty for a nil story.
func (s *StepStory) diagram(indent string) string {
	if s == nil {
		return ""
	}

	var b strings.Builder
	for _, row := range steps.Diagram(s.Lines) {
		b.WriteString(indent + row + "\n")
	}
	return b.String()
}

// StepsText counts the steps, as in "one request has 11 steps, and the background 2". It is empty if there are none.
func (t *Table) StepsText() string {
	inRequests := len(t.Steps.All()) - len(t.Steps.Background)
	background := len(t.Steps.Background)

	var text string
	switch {
	case inRequests+background == 0:
		return ""
	case inRequests == 0:
		return "the background has " + humanize.Count(background, "step")
	case len(t.Steps.Requests) == 1:
		text = "one request has " + humanize.Count(inRequests, "step")
	default:
		text = fmt.Sprintf("%d requests have %s", len(t.Steps.Requests), humanize.Count(inRequests, "step"))
	}

	if background > 0 {
		text += fmt.Sprintf(", and the background %d", background)
	}
	return text
}

// unlisted names the requests that have no steps. It is empty if all have.
func (t *Table) unlisted() string {
	var names []string
	for _, request := range t.Steps.Requests {
		if len(request.Steps) == 0 {
			names = append(names, cmp.Or(request.Name, "the load"))
		}
	}
	if len(names) == 0 {
		return ""
	}
	return "no steps are known of " + humanize.List(names) + ", which did not succeed alone, or sent no message to a service"
}

// stepsSection returns the part of the page about steps. Its table has only the steps with a failure or a miss.
func (t *Table) stepsSection() string {
	cells := t.at(ledger.AtStep)
	if len(cells) == 0 {
		return ""
	}

	notable := map[string]bool{}
	for _, c := range cells {
		notable[c.Target] = notable[c.Target] || c.Status != ledger.Passed && c.Status != ledger.Untried
	}
	cells = sets.Filter(cells, func(c Cell) bool { return notable[c.Target] })

	text := "\n## Steps\n\nThe file index.html has all entries at steps: " + cmp.Or(t.StepsText(), "no step is known") + ".\n"
	if len(cells) > 0 {
		text += "\n" + markdownTable(rowsOf(cells)) + "\n" + legendOf(cells) + "\n"
	}
	return text
}
