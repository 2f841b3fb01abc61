package apptable

import (
	"fmt"
	"html/template"
	"slices"
	"strings"
	"unicode/utf8"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/page/document"
	"raftlab/internal/sets"
)

// servicesPart is empty without services, which the oldest hunts do not list.
func (t *Table) servicesPart() document.OnPages {
	if len(t.Services) == 0 {
		return nil
	}

	links := sets.Map(t.Links, application.Link.String)
	caption := "The lab saw no connections."
	if len(links) > 0 {
		caption = "Arrows point from client to server: " + humanize.List(links) + "."
	}

	draw := func() (template.HTML, error) { return newServiceMap(t.Services, t.Links).svg(), nil }
	return document.OnPages{document.Part("Services"), document.Picture{Draw: draw, Text: []string{humanize.List(t.Services)}}, document.Say("", caption)}
}

// serviceMap is the picture of an application. The services stand in one row, clients before their servers. A link to another
// than the next one is an arc, so that no line passes behind a service. Lengths are in pixels, from the middle of the row.
type serviceMap struct {
	Top, Width, Height int
	Boxes              []serviceBox
	Arrows             []string // paths
}

type serviceBox struct {
	Name, Short         string
	Left, Middle, Width int
}

func newServiceMap(services []string, links []application.Link) *serviceMap {
	const gap, half, letter, nameMax = 44, 17, 8, 24

	m := &serviceMap{}
	services = clientsFirst(services, links)
	for _, name := range services {
		short := humanize.Shorten(humanize.Printable(name), nameMax)
		width := max(72, 24+letter*utf8.RuneCountInString(short))
		m.Boxes = append(m.Boxes, serviceBox{Name: name, Short: short, Left: m.Width + 1, Middle: m.Width + 1 + width/2, Width: width})
		m.Width += width + gap
	}
	m.Width += 2 - gap

	above, below := half, half
	for _, link := range links {
		from := slices.Index(services, link.Client)
		to := slices.Index(services, link.Server)
		if from < 0 || to < 0 || from == to {
			continue
		}

		client, server := m.Boxes[from], m.Boxes[to]
		if to == from+1 {
			m.Arrows = append(m.Arrows, fmt.Sprintf("M%d 0H%d", client.Left+client.Width, server.Left))
			continue
		}

		// A longer arc is higher and begins further out, so that two arcs of one service do not cross.
		span := max(to-from, from-to)
		rise := half + 18*min(span, 8)
		inward := max(2, 30-7*span)
		side := 1
		if to > from {
			above = max(above, rise)
		} else {
			side = -1
			below = max(below, rise)
		}
		m.Arrows = append(m.Arrows, fmt.Sprintf("M%d %dC%[1]d %[3]d %[4]d %[3]d %[4]d %[2]d",
			client.Middle+side*inward, -side*half, -side*(rise+rise/6), server.Middle-side*inward))
	}

	m.Top = -above - 2
	m.Height = above + below + 4
	return m
}

func (m *serviceMap) svg() template.HTML {
	var b strings.Builder
	fmt.Fprintf(&b, `<div class="scroll" tabindex="0"><svg class="services" width="%d" viewBox="0 %d %[1]d %[3]d"`, m.Width, m.Top, m.Height)
	b.WriteString(` role="group" aria-label="The services and their connections">`)
	b.WriteString(`<marker id="head" viewBox="0 -4 8 8" refX="8" markerWidth="7" markerHeight="7" orient="auto">`)
	b.WriteString(`<polygon points="0,-4 8,0 0,4"/></marker>`)

	for _, arrow := range m.Arrows {
		fmt.Fprintf(&b, `<path d="%s" marker-end="url(#head)"/>`, arrow)
	}
	for _, box := range m.Boxes {
		fmt.Fprintf(&b, `<g><title>%s</title><rect x="%d" y="-17" width="%d" height="34" rx="7"/><text x="%d" y="5">%s</text></g>`,
			template.HTMLEscapeString(box.Name), box.Left, box.Width, box.Middle, template.HTMLEscapeString(box.Short))
	}
	return template.HTML(b.String() + "</svg></div>")
}

// clientsFirst sorts services so that each comes after its clients, as far as cycles allow.
func clientsFirst(services []string, links []application.Link) (sorted []string) {
	rest := slices.Clone(services)
	hasNoClient := func(service string) bool {
		return !slices.ContainsFunc(links, func(l application.Link) bool {
			return l.Server == service && l.Client != service && slices.Contains(rest, l.Client)
		})
	}

	for len(rest) > 0 {
		next := max(0, slices.IndexFunc(rest, hasNoClient))
		sorted = append(sorted, rest[next])
		rest = slices.Delete(rest, next, next+1)
	}
	return sorted
}
