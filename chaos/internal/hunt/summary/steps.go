package summary

import (
	"cmp"
	"fmt"
	"strings"

	"raftlab/chaos/internal/generate/ledger"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/wire/steps"
	"raftlab/internal/sets"
)

// This file tells what the faults at the steps of an application have shown.

// StepStory has the messages of a request that got a fault, and those of the same request without it.
type StepStory struct {
	Strike    steps.Strike `json:"strike"`
	Condition string       `json:"condition"` // see steps.Trial.Condition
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
	requests := fmt.Sprintf("%d requests have", len(t.Steps.Requests))
	if len(t.Steps.Requests) == 1 {
		requests = "one request has"
	}

	var parts []string
	add := func(count int, asFirst, asLater string) {
		switch {
		case count == 0:
		case len(parts) == 0:
			parts = append(parts, asFirst+" "+humanize.Count(count, "step"))
		default:
			parts = append(parts, fmt.Sprint(asLater, " ", count))
		}
	}
	add(inRequests, requests, "")
	add(len(t.Steps.Background), "the background has", "the background")
	add(len(t.Steps.Starts), "the start has", "the start")

	if len(parts) > 1 {
		parts[len(parts)-1] = "and " + parts[len(parts)-1]
	}
	return strings.Join(parts, ", ")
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
