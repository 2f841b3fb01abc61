package main

import (
	"fmt"
	"slices"
	"strings"
)

const legend = `CPU seconds until the first sighting, by seed, and their median. "> N" is a miss, and counts as N: the limit, or the
time of another finding that has ended the hunt. A hunt finishes its last run, so a sighting can come after the limit.
The run without faults comes on top, and has its own column.

| bug | old | new | old / new | first run, old and new | the step that the new lab names |
|---|--:|--:|--:|--:|---|
`

// table returns the results as Markdown.
func (all results) table(seeds int, hasShop bool) string {
	var b strings.Builder
	b.WriteString(legend)

	var oldMedians, newMedians []float64 // of the rows at a step that have a ratio
	var commits []string
	leftOut := false
	for _, bug := range rows {
		before := all.ofSeeds(bug.broken, oldLab, seeds)
		now := all.ofSeeds(bug.broken, newLab, seeds)
		if bug.ofShop() && !hasShop && len(before)+len(now) == 0 {
			leftOut = true
			continue
		}

		// After a miss, the time of the new lab is only a lower bound, which would flatter it.
		ratio := ""
		if len(before) > 0 && len(now) > 0 && !slices.ContainsFunc(now, func(r result) bool { return !r.Found }) {
			ratio = fmt.Sprintf("%.1f", before.median(sighting)/now.median(sighting))
			if bug.step != "" {
				oldMedians = append(oldMedians, before.median(sighting))
				newMedians = append(newMedians, now.median(sighting))
			}
		}

		fmt.Fprintf(&b, "| %s | %s | %s | %s | %s, %s | %s |\n", bug.name, before.times(), now.times(), ratio,
			before.firstRun(), now.firstRun(), now.steps())
		for _, r := range slices.Concat(now, all.ofSeeds(bug.mended, newLab, seeds)) {
			commits = appendNew(commits, r.Lab.Commit)
		}
	}

	fmt.Fprintf(&b, "\nThe old lab is %s.", oldRelease)
	if len(commits) > 0 {
		fmt.Fprintf(&b, " The new one is %s.", strings.Join(commits, " or "))
	}
	if len(newMedians) > 0 {
		fmt.Fprintf(&b, " Of the bugs at a step, %d have a ratio. Their median is %.1f s with the old lab, and %.1f s with the new one.",
			len(newMedians), median(oldMedians), median(newMedians))
	}
	if leftOut {
		b.WriteString(" The rows of the shop were left out, because they need -shop.")
	}
	return b.String() + "\n" + all.mendedTable(seeds)
}

func (all results) mendedTable(seeds int) string {
	var lines []string
	for _, bug := range rows {
		for _, r := range all.ofSeeds(bug.mended, newLab, seeds) {
			lines = appendNew(lines, fmt.Sprintf("| %s | %d | %d | %d | %s |\n", r.System, r.Seed, len(r.Others), len(r.Suspicions), r.Line))
		}
	}
	if len(lines) == 0 {
		return "\nNo mended version was hunted.\n"
	}
	return "\n| mended | seed | findings | suspicions | last line |\n|---|--:|--:|--:|---|\n" + strings.Join(lines, "")
}

// ofSeeds returns the latest result of each seed that has one.
func (all results) ofSeeds(system, labName string, seeds int) (found results) {
	for seed := 1; seed <= seeds; seed++ {
		r, hunted := all.latest(system, labName, seed)
		if hunted {
			found = append(found, r)
		}
	}
	return found
}

func (all results) times() string {
	if len(all) == 0 {
		return "not hunted"
	}

	var cells []string
	for _, r := range all {
		cell := fmt.Sprintf("%.1f", sighting(r))
		if !r.Found {
			cell = "> " + cell
		}
		cells = append(cells, cell)
	}
	return fmt.Sprintf("%s: **%.1f**", strings.Join(cells, ", "), all.median(sighting))
}

func (all results) firstRun() string {
	if len(all) == 0 {
		return "-"
	}
	return fmt.Sprintf("%.1f", all.median(func(r result) float64 { return r.First.Seconds() }))
}

func (all results) steps() string {
	var steps []string
	for _, r := range all {
		switch {
		case r.Found && r.Step == "":
			steps = appendNew(steps, "none")
		case r.Named:
			steps = appendNew(steps, r.Step)
		case r.Found:
			steps = appendNew(steps, "**wrong:** "+r.Step)
		}
	}
	return strings.Join(steps, "; ")
}

func sighting(r result) float64 { return r.CPU.Seconds() }

func (all results) median(of func(result) float64) float64 {
	var values []float64
	for _, r := range all {
		values = append(values, of(r))
	}
	return median(values)
}

func median(values []float64) float64 {
	sorted := slices.Sorted(slices.Values(values))
	return (sorted[(len(sorted)-1)/2] + sorted[len(sorted)/2]) / 2
}

func appendNew(list []string, text string) []string {
	if slices.Contains(list, text) {
		return list
	}
	return append(list, text)
}
