package apptable

import (
	"slices"

	"raftlab/chaos/internal/generate/ledger"
	"raftlab/chaos/internal/hunt/huntlist"
	"raftlab/chaos/internal/page/document"
	"raftlab/chaos/internal/wire/steps"
	"raftlab/internal/sets"
)

// This file makes the tables, which have a row for each target and a column for each fault.

// Blocks returns what the hunt has tested. `anchorOf` returns the anchor of the finding that an entry has caused, or an empty string.
func (t *Table) Blocks(anchorOf func(huntlist.Cell) string) []document.Block {
	blocks := []document.Block{t.servicesPart()}

	byClock := t.gridsByClock(anchorOf)
	isTried := func(c huntlist.Cell) bool { return c.Status != ledger.Pending && !c.AtStep }
	if slices.ContainsFunc(t.Cells, isTried) {
		blocks = append(blocks, byClock...)
	} else {
		blocks = append(blocks, document.OnPages(byClock))
	}
	return append(blocks, t.stepsPart(anchorOf))
}

// gridsByClock gives the links a table of their own, because they share no column with the services. The last table has the legend.
func (t *Table) gridsByClock(anchorOf func(huntlist.Cell) string) []document.Block {
	atServices := t.at(ledger.ServiceTarget)
	atLinks := t.at(ledger.ConnectionTarget)
	services := gridOf(atServices, nil, anchorOf)
	links := gridOf(atLinks, nil, anchorOf)

	legend := huntlist.LegendOf(slices.Concat(atServices, atLinks))
	if len(atLinks) > 0 {
		links.Legend = legend
	} else {
		services.Legend = legend
	}
	return []document.Block{
		document.OnPages{document.Part("Faults at services")}, services,
		document.OnPages{document.Part("Faults at connections")}, links,
	}
}

func (t *Table) stepsPart(anchorOf func(huntlist.Cell) string) document.OnPages {
	cells := t.at(ledger.RequestStepTarget)
	if len(cells) == 0 {
		return nil
	}

	grid := gridOf(cells, sets.Map(t.Steps.All(), steps.Listed.String), anchorOf)
	grid.Legend = huntlist.LegendOf(cells)
	return document.OnPages{
		document.Part("Faults at steps"),
		document.Say("", "Each request's steps are listed in order, followed by background and startup steps.",
			"Where an application cannot tell several faults apart, only one is tested, so some cells are empty."),
		document.Say("steps", t.StepsText()),
		grid,
	}
}

// gridOf arranges cells. The rows begin with those in `order`.
func gridOf(cells []huntlist.Cell, order []string, anchorOf func(huntlist.Cell) string) document.Table {
	type place struct{ target, fault string }
	shown := map[place]document.Cell{}
	var targets, faults []string
	for _, c := range cells {
		shown[place{c.Target, c.Fault}] = document.Cell{Text: c.Sign(), Class: c.Class(), Anchor: anchorOf(c)}
		targets = sets.With(targets, c.Target)
		faults = sets.With(faults, c.Fault)
	}

	grid := document.Table{Head: append([]string{""}, faults...), Grid: true}
	for _, target := range sets.Union(sets.Intersect(order, targets), targets) {
		row := document.Row(target)
		for _, name := range faults {
			row = append(row, shown[place{target, name}])
		}
		grid.Rows = append(grid.Rows, row)
	}
	return grid
}
