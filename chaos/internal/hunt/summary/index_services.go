package summary

import (
	"fmt"
	"slices"
	"unicode/utf8"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/humanize"
)

// serviceMap is the picture of an application in index.html. The services stand in one row, clients before their servers. A link to another
// than the next one is an arc, so that no line passes behind a service. Lengths are in pixels, from the middle of the row.
type serviceMap struct {
	Top, Width, Height int
	Boxes              []serviceBox
	Arrows             []string // paths
	Links              []application.Link
}

type serviceBox struct {
	Name, Short         string
	Left, Middle, Width int
}

// newServiceMap returns nil without services, which the hunts of 5f4722a8 do not list.
func newServiceMap(services []string, links []application.Link) *serviceMap {
	const gap, half, letter, nameMax = 44, 17, 8, 24

	if len(services) == 0 {
		return nil
	}

	m := &serviceMap{Links: links}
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
