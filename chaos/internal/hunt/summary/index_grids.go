package summary

import (
	"slices"

	"raftlab/chaos/internal/generate/ledger"
	"raftlab/chaos/internal/humanize"
	"raftlab/internal/sets"
)

// This file makes the tables of index.html, which have a row for each target and a column for each fault.

type grid struct {
	Anchor, Title  string
	Extent, Legend string
	Faults         []string
	Rows           []gridRow
}

type gridRow struct {
	Target string
	Cells  []gridCell
	Headed bool // the names of the faults stand above it again
}

// headEvery keeps the names of the faults on the screen. A sticky head cannot do that in a table that scrolls sideways.
const headEvery = 25

type gridCell struct {
	Text, Class string
	Finding     string // its anchor
}

// grids returns the tables that have a cell. Links get a table of their own, because they share no column with services.
func (t *Table) grids(findings []*Finding) []grid {
	services := gridOf(t.at(ledger.AtService), nil, findings)
	services.Anchor = "at-services"
	services.Title = "Faults at services"

	links := gridOf(t.at(ledger.AtLink), nil, findings)
	links.Anchor = "at-connections"
	links.Title = "Faults at connections"

	var order []string
	for _, step := range t.Steps.All() {
		order = append(order, step.String())
	}
	atSteps := gridOf(t.at(ledger.AtStep), order, findings)
	atSteps.Anchor = "at-steps"
	atSteps.Title = "Faults at steps"
	atSteps.Extent = "The steps of a request are in its order, and those of the background and of the start follow. " +
		"The list has one of the faults that an application cannot tell apart, so some cells are empty."

	return sets.Filter([]grid{services, links, atSteps}, func(g grid) bool { return len(g.Faults) > 0 })
}

// gridOf arranges cells. The rows begin with those in `order`.
func gridOf(cells []Cell, order []string, findings []*Finding) grid {
	type place struct{ target, fault string }
	g := grid{Legend: legendOf(cells)}
	shown := map[place]gridCell{}
	var targets []string
	for _, c := range cells {
		shown[place{c.Target, c.Fault}] = c.inGrid(findings)
		targets = sets.Union(targets, []string{c.Target})
		g.Faults = sets.Union(g.Faults, []string{c.Fault})
	}

	for i, target := range sets.Union(sets.Intersect(order, targets), targets) {
		row := gridRow{Target: humanize.Printable(target), Headed: i > 0 && i%headEvery == 0}
		for _, name := range g.Faults {
			row.Cells = append(row.Cells, shown[place{target, name}])
		}
		g.Rows = append(g.Rows, row)
	}
	return g
}

func (c Cell) inGrid(findings []*Finding) gridCell {
	shown := gridCell{Text: c.text(), Class: c.Class()}
	if found := c.finding(findings); found != nil {
		shown.Finding = findingAnchor(slices.Index(findings, found))
	}
	return shown
}

// Class returns the class of the cell in index.html.
func (c Cell) Class() string { return signOf(c.Status).class }
