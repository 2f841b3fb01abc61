package apptable

import (
	"cmp"
	"fmt"
	"strings"

	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/page/document"
	"raftlab/chaos/internal/story/sequence"
	"raftlab/chaos/internal/wire/steps"
)

// This file tells what the faults at the steps of an application have shown.

// StepStory has the messages of a request that got a fault, and those of the same request without it.
type StepStory struct {
	Strike    steps.Strike `json:"strike"`
	Condition string       `json:"condition"` // see steps.Trial.Condition
	Lines     []steps.Line `json:"lines"`
	Usual     []steps.Line `json:"without_fault,omitempty"` // empty for a step in the background
}

// Picture returns the sequence diagram of a story, which may be nil.
func (t *Table) Picture(story *StepStory) document.Block {
	if story == nil {
		return document.Picture{}
	}
	pair := sequence.Pair{Strike: story.Strike, Lines: story.Lines, Usual: story.Usual, Services: t.Services}
	return document.Picture{Draw: pair.HTML, Text: steps.Diagram(story.Lines)}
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
	add(len(t.Steps.Starts), "startup has", "startup")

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
	return "no steps were recorded for " + humanize.List(names) + ", which failed on its own or sent no message to a service"
}
