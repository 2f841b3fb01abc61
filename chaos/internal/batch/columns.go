package batch

import (
	"fmt"
	"slices"
	"strings"

	"raftlab/chaos"
	"raftlab/chaos/internal/humanize"
)

// Columns has the width of each column of clusterHeads, for a table that is printed row by row while its runs end.
type Columns []int

// The figures of a row are not known before its run, so their columns have the widths that the suite usually needs. A wider cell shifts the
// rest of its line.
const (
	faultsWidth     = 25
	operationsWidth = len("999,999")
	recoveryWidth   = len("RECOVERY TIME")
	checkerWidth    = len("event order")
)

// ColumnsOf returns the columns of the suite, whose runs take minutes. It returns nil for other requests, and if a line sums up several
// tries.
func ColumnsOf(requests []Request) Columns {
	isSuite := slices.ContainsFunc(requests, func(r Request) bool { return r.InSuite })
	if !isSuite || slices.ContainsFunc(requests, func(r Request) bool { return r.Try > 0 }) {
		return nil
	}

	scenario := len("SCENARIO")
	where := len("WHERE")
	workload := len("WORKLOAD")
	for _, r := range requests {
		row := Row{Request: r}
		scenario = max(scenario, len(row.scenario()))
		where = max(where, len(row.Where))
		workload = max(workload, len(row.workload()))
	}
	return Columns{scenario, where, workload, faultsWidth, operationsWidth, recoveryWidth, checkerWidth, 0}
}

// Head returns the first line of the table.
func (c Columns) Head() string { return c.join(clusterHeads()) }

// Line returns the line of the runs that share a name.
func (c Columns) Line(runs Table) string {
	cells := runs.clusterCells(faultsWidth)
	checker := &cells[len(cells)-2]
	result := &cells[len(cells)-1]
	*checker = strings.TrimSuffix(*checker, " + porcupine") // the column is too narrow for both

	if len(runs) > 1 && len(runs.With(chaos.Pass)) == len(runs) {
		cells[0] += fmt.Sprintf(" (%d seeds)", len(runs))
		*result = verdictWord(chaos.Pass)
	}
	return c.join(cells)
}

func (c Columns) join(cells []string) string {
	for i, cell := range cells {
		cells[i] = fmt.Sprintf("%-*s", c[i], humanize.Printable(cell))
	}
	return strings.Join(cells, "  ")
}
