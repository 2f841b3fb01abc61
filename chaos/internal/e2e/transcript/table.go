package transcript

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// This file renews an excerpt of the table of `make chaos`: its header, some rows, and its verdict.

// varyingColumns differ from run to run.
var varyingColumns = []string{"FAULTS", "OPS", "RECOVERY TIME"}

var (
	columnGap = regexp.MustCompile(`  +`)
	// lineName matches what identifies a line: a label such as SCENARIO or PASS, or the scenario, backend and workload of a row.
	lineName = regexp.MustCompile(`^(?:[A-Z]+ |[a-z]\S*  +\S.*?  +\S+)`)
	// withinBudget matches the words that depend on which keys porcupine could search within its budget.
	withinBudget = regexp.MustCompile(`own search \+ |\d+ of `)
)

// RenewTable returns the lines of `output` that correspond to those of `shown`. It fails if the output lacks one of them.
func RenewTable(shown, output string) (string, error) {
	lines := slices.Collect(strings.Lines(output))

	var renewed strings.Builder
	for old := range strings.Lines(shown) {
		if old == omission {
			renewed.WriteString(old)
			continue
		}

		name := lineName.FindString(old)
		i := slices.IndexFunc(lines, func(line string) bool { return Alike(lineName.FindString(line), name) })
		if name == "" || i < 0 {
			return "", fmt.Errorf("the output has no line like this one; choose another in the page:\n%s", old)
		}
		renewed.WriteString(lines[i])
	}
	return renewed.String(), nil
}

// TablesAlike reports whether two excerpts differ only in what varies from run to run. The number of scenarios does not.
func TablesAlike(a, b string) bool {
	return slices.Equal(steadyCells(a), steadyCells(b))
}

func steadyCells(table string) []string {
	lines := strings.Split(withinBudget.ReplaceAllString(table, ""), "\n")
	header := columnGap.Split(lines[0], -1)

	cells := slices.Clone(header)
	for _, line := range lines[1:] {
		for i, cell := range columnGap.Split(line, -1) {
			varies := i < len(header) && slices.Contains(varyingColumns, header[i])
			if !varies {
				cells = append(cells, cell)
			}
		}
	}
	return cells
}
