// Package sequence draws messages. A [Pair] has those of a request that got a fault, beside those of the same request without it. A
// [Cluster] has those between the nodes of a store, with their terms, roles and faults.
//
// A request has up to hundreds of messages, and few of them explain a failure. So a diagram shows those around the fault, the notes of the
// lab, and those in which the two requests differ. It folds the others, and a list below has all. The classes are those of document.Style.
//
// A cluster sends thousands of messages. Its diagram has a phase for each leader, and one row for all similar messages between two events.
//
// A sign such as ×7 counts the messages of a row. The diagram of a cluster shows no UDP, and nothing after the first 100,000 messages of a
// run.
package sequence

import (
	_ "embed"
	"fmt"
	"html/template"
	"slices"
	"strings"
	"text/tabwriter"

	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/wire/steps"
)

var (
	//go:embed sequence.html
	pairHTML     string
	pairTemplate = template.Must(template.New("pair").Parse(pairHTML))
)

// Pair is a request with a fault, and the same request without it.
type Pair struct {
	Strike   steps.Strike
	Lines    []steps.Line
	Usual    []steps.Line // empty for a step in the background
	Services []string     // to which the containers in the lines belong
}

// HTML returns the two diagrams as SVG. It is empty if the request with the fault has no lines.
func (p Pair) HTML() (template.HTML, error) {
	if len(p.Lines) == 0 {
		return "", nil
	}

	struck, usual := p.rows()
	lifelines := p.lifelines(slices.Concat(struck, usual))
	level := max(heightBefore(struck), heightBefore(usual))

	first := draw(struck, lifelines, level, p.Strike.Fault)
	first.Caption = "With the fault"
	first.Request = requestOf(p.Lines)
	first.List = list(p.Lines)
	diagrams := []diagram{first}

	if len(usual) > 0 {
		second := draw(usual, lifelines, level, "")
		second.Caption = "Without the fault"
		second.Request = requestOf(p.Usual)
		second.List = list(p.Usual)
		diagrams = append(diagrams, second)
	}

	var b strings.Builder
	err := pairTemplate.Execute(&b, map[string]any{"Diagrams": diagrams, "Broad": first.Width > widthMin})
	return template.HTML(b.String()), err
}

// serviceOf returns the service of a container. A replica has the name of its service and a number, such as api-2.
func (p Pair) serviceOf(container string) string {
	service := strings.TrimSuffix(strings.TrimRight(container, "0123456789"), "-")
	service = strings.TrimSuffix(service, "-copy") // see containers.DoubleName
	if slices.Contains(p.Services, container) || !slices.Contains(p.Services, service) {
		return container
	}
	return service
}

func (p Pair) kindOf(l steps.Line) steps.Kind {
	return steps.Kind{Sender: p.serviceOf(l.Sender), Receiver: p.serviceOf(l.Receiver), Message: l.Message}
}

// lifelines returns the containers of some rows in the order in which the request reaches them, with replicas next to each other.
func (p Pair) lifelines(rows []row) (containers []string) {
	var services []string
	for _, l := range slices.Concat(p.Lines, p.Usual) {
		for _, container := range []string{l.Sender, l.Receiver} {
			if service := p.serviceOf(container); !slices.Contains(services, service) {
				services = append(services, service)
			}
		}
	}

	for _, r := range rows {
		if r.Message != "" {
			containers = append(containers, r.Sender, r.Receiver)
		}
	}
	slices.Sort(containers)
	slices.SortStableFunc(containers, func(a, b string) int {
		return slices.Index(services, p.serviceOf(a)) - slices.Index(services, p.serviceOf(b))
	})
	return slices.Compact(containers)
}

// requestOf returns the id of the request that got the fault, or zero if the messages do not tell it.
func requestOf(lines []steps.Line) int64 {
	struck := slices.IndexFunc(lines, func(l steps.Line) bool { return l.Fault })
	for _, l := range slices.Backward(lines[:struck+1]) {
		if l.ID != 0 {
			return l.ID
		}
	}

	var only int64
	for _, l := range lines {
		switch {
		case l.ID == 0:
		case only == 0:
			only = l.ID
		case only != l.ID:
			return 0
		}
	}
	return only
}

// list returns all lines as text.
func list(lines []steps.Line) string {
	var text strings.Builder
	table := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0)
	for _, l := range lines {
		var arrow string
		words := []string{l.Message}
		if l.Message != "" {
			arrow = l.Sender + " → " + l.Receiver
		}
		if l.ID != 0 {
			words = append(words, fmt.Sprintf("[%d]", l.ID))
		}
		if l.Fault {
			words = append(words, "✕")
		}

		said := strings.TrimSpace(strings.Join(append(words, l.Note), " "))
		fmt.Fprintf(table, "%.3f s\t%s\t%s\n", l.At.Seconds(), humanize.Printable(arrow), humanize.Printable(said))
	}
	table.Flush()
	return text.String()
}
