package hunt

import (
	"slices"
	"strings"

	"raftlab/chaos/fault"
	"raftlab/chaos/internal/humanize"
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

const stepsLegend = "The steps are in the order of their request. ok: the fault has evidence, and all worked again. FAIL: a finding. " +
	"fail?: a failure that is no finding, or belongs to another. not reached: the message did not come. ?: no evidence or no verdict. " +
	"not tried: the hunt ended before it had judged this fault. An empty cell is not in the list of this hunt."

// grids returns the tables that have a cell. Links get a table of their own, because they share no column with services.
func (t *Table) grids(findings []*Finding) []grid {
	services := t.part(func(c Cell) bool { return !c.AtStep && !c.Link }).grid(nil, findings)
	services.Anchor = "at-services"
	services.Title = "Faults at services"
	services.Legend = legend

	links := t.part(func(c Cell) bool { return !c.AtStep && c.Link }).grid(nil, findings)
	links.Anchor = "at-connections"
	links.Title = "Faults at connections"
	if len(services.Faults) == 0 {
		links.Legend = legend
	}

	var order []string
	for _, step := range t.Steps.All() {
		order = append(order, step.String())
	}
	atSteps := t.part(func(c Cell) bool { return c.AtStep }).grid(order, findings)
	atSteps.Anchor = "at-steps"
	atSteps.Title = "Faults at steps"
	atSteps.Legend = stepsLegend
	if extent := t.stepsExtent(findings); extent != "" {
		atSteps.Extent = strings.ToUpper(extent[:1]) + extent[1:] + "."
	}

	return slices.DeleteFunc([]grid{services, links, atSteps}, func(g grid) bool { return len(g.Faults) == 0 })
}

// grid arranges the cells. The rows begin with `targets`, also those without a cell.
func (t *Table) grid(targets []string, findings []*Finding) (g grid) {
	type place struct{ target, fault string }
	cells := map[place]gridCell{}
	for _, c := range t.Cells {
		cells[place{c.Target, c.Fault}] = c.inGrid(findings)
		targets = fault.Union(targets, []string{c.Target})
		g.Faults = fault.Union(g.Faults, []string{c.Fault})
	}

	for i, target := range targets {
		row := gridRow{Target: humanize.Printable(target), Headed: i > 0 && i%headEvery == 0}
		for _, name := range g.Faults {
			row.Cells = append(row.Cells, cells[place{target, name}])
		}
		g.Rows = append(g.Rows, row)
	}
	return g
}

func (c Cell) inGrid(findings []*Finding) gridCell {
	shown := gridCell{Text: c.text(findings), Class: "doubtful"}
	isClean := len(c.Failed) == 0 && (c.AtStep || !c.Suspect)
	hasResult := len(c.Failed) > 0 || c.Suspect || c.Proven+c.Unproven > 0 || c.GivenUp

	switch found := c.finding(findings); {
	case found != nil:
		shown.Class = "found"
		shown.Finding = findingAnchor(slices.Index(findings, found))
	case isClean && (c.Proven > c.Unobserved || c.AtStep && c.Proven > 0):
		shown.Class = "recovered"
	case !hasResult:
		shown.Class = "untried"
		if c.AtStep {
			shown.Text = "not tried"
		}
	}
	return shown
}
