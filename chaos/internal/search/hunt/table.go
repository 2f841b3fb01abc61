package hunt

import (
	"fmt"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"raftlab/chaos/fault"
	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/search/swarm"
	"raftlab/chaos/verdict"
	"raftlab/internal/sets"
)

// Table says how an application has recovered from each fault at each service and link.
type Table struct {
	Cells       []Cell `json:"cells"`
	Data        string `json:"data"` // what a PASS shows about the data
	NoInvariant bool   `json:"no_invariant,omitempty"`

	doubted []string           // the containers whose errors under load Data names
	links   []application.Link // only the first run looks for them
}

// Cell is one fault at one target.
type Cell struct {
	Target   string        `json:"target"`
	Link     bool          `json:"link,omitempty"` // the target is no service
	Fault    string        `json:"fault"`
	Listed   bool          `json:"listed,omitempty"` // otherwise it was drawn, or shrinking has led to it
	Proven   int           `json:"proven"`           // number of tries with evidence and a recovery
	Unproven int           `json:"unproven,omitempty"`
	Took     time.Duration `json:"took_ns"`           // the longest recovery
	Failed   []string      `json:"failed,omitempty"`  // names of checks
	Suspect  bool          `json:"suspect,omitempty"` // a check has failed, and this or another fault of the run is to blame
}

func newTable(space *swarm.Space) *Table {
	a := space.Application
	t := &Table{Data: a.DataChecked(), NoInvariant: len(a.Invariants) == 0, links: a.Links}
	for _, run := range space.List(0) {
		for _, step := range a.Steps(run.Schedule.Events) {
			if step.Target != "" {
				t.cell(step).Listed = true
			}
		}
	}
	return t
}

func (t *Table) find(target, name string) int {
	return slices.IndexFunc(t.Cells, func(c Cell) bool { return c.Target == target && c.Fault == name })
}

func (t *Table) cell(step application.Step) *Cell {
	if t.find(step.Target, step.Name) < 0 {
		t.Cells = append(t.Cells, Cell{Target: step.Target, Link: step.Link, Fault: step.Name})
	}
	return &t.Cells[t.find(step.Target, step.Name)]
}

// add enters the steps of a run. The table of a cluster is nil.
func (t *Table) add(o *outcome) {
	if t == nil || o.Application == nil {
		return
	}
	for _, c := range o.Application.Containers {
		if c.UnderLoad != "" && len(o.failure) == 0 && !slices.Contains(t.doubted, c.Name) {
			t.doubted = append(t.doubted, c.Name)
			t.Data += "; in a run, " + c.Doubt()
		}
	}
	linked := application.Record{Containers: o.Application.Containers, Links: t.links}
	for _, step := range linked.Steps(o.run.Events) {
		faults := slices.DeleteFunc(slices.Clone(o.Faults), func(f fault.Record) bool { return !step.Has(f.Number) })
		if step.Target == "" || len(faults) == 0 {
			continue
		}
		c := t.cell(step)
		c.Failed = fault.Union(c.Failed, failedBy(o.Result, step))
		for _, blamed := range o.Application.Blamed(o.Faults) {
			c.Suspect = c.Suspect || slices.ContainsFunc(blamed, func(f fault.Record) bool { return step.Has(f.Number) })
		}
		i := slices.IndexFunc(o.Application.Recoveries, func(r application.Recovery) bool { return step.Has(r.Fault) })
		switch {
		case slices.ContainsFunc(faults, func(f fault.Record) bool { return f.Evidence.Outcome != fault.Verified }):
			c.Unproven++
		case i >= 0 && len(o.Application.Recoveries[i].Troubles) == 0:
			c.Proven, c.Took = c.Proven+1, max(c.Took, o.Application.Recoveries[i].Took)
		}
	}
}

// failedBy returns the failed checks of a run that only this step can have caused.
func failedBy(r verdict.Result, step application.Step) (checks []string) {
	for name, blamed := range r.Application.Blamed(r.Faults) {
		if len(blamed) > 0 && !slices.ContainsFunc(blamed, func(f fault.Record) bool { return !step.Has(f.Number) }) {
			checks = append(checks, name)
		}
	}
	slices.Sort(checks)
	return checks
}

// meets reports whether another finding has the faults that f needs. In an application, they must have hit the same service. Its clients
// have the same trouble whether it is killed, stopped or cut off, so the types of the faults do not tell mistakes apart.
func (f *Finding) meets(other *Finding) bool {
	if len(f.struck) > 0 && len(other.struck) > 0 {
		return len(sets.Intersect(f.struck, other.struck)) > 0
	}
	return f.reaches(other.Faults, other.Workload)
}

// untried returns how many faults of the list have no result, and how many it has.
func (t *Table) untried() (open, all int) {
	for _, c := range t.Cells {
		if c.Listed {
			all++
		}
		if c.Listed && c.Proven == 0 && len(c.Failed) == 0 {
			open++
		}
	}
	return open, all
}

// passed adds to the reason of a PASS what it covers.
func (t *Table) passed(reason string) string {
	open, all := t.untried()
	if 2*open > all {
		reason = "weak evidence: " + reason
	}
	return fmt.Sprintf("%s; %d of the %d faults in the list proven; %s", reason, all-open, all, t.Data)
}

func (c Cell) text(findings []*Finding) string {
	for _, f := range findings {
		if f.Confirmed() && slices.ContainsFunc(f.Checks, func(name string) bool { return slices.Contains(c.Failed, name) }) {
			return "FAIL"
		}
	}
	switch {
	case len(c.Failed) > 0:
		return "fail?"
	case c.Suspect && c.Proven > 0:
		return fmt.Sprintf("%.1f!", c.Took.Seconds())
	case c.Suspect:
		return "!"
	case c.Proven > 0:
		return fmt.Sprintf("%.1f", c.Took.Seconds())
	case c.Unproven > 0:
		return "?"
	}
	return "–"
}

const legend = "Seconds from the heal until all worked again. FAIL: a finding. fail?: a failure that is no finding, or " +
	"belongs to another. !: a check failed later, because of this or another fault of its run. " +
	"?: the fault has no evidence, for example because nothing used the connection. –: the hunt ended before it came to this fault."

// rows returns the table with its head.
func (t *Table) rows(findings []*Finding) [][]string {
	var targets, names []string
	for _, c := range t.Cells {
		targets, names = fault.Union(targets, []string{c.Target}), fault.Union(names, []string{c.Fault})
	}
	rows := [][]string{append([]string{""}, names...)}
	for _, target := range targets {
		row := []string{target}
		for _, name := range names {
			text := ""
			if i := t.find(target, name); i >= 0 {
				text = t.Cells[i].text(findings)
			}
			row = append(row, text)
		}
		rows = append(rows, row)
	}
	return rows
}

// section returns the part of the page about an application.
func (t *Table) section(findings []*Finding) string {
	var b strings.Builder
	b.WriteString("\n## Recovery\n\n")
	for i, row := range t.rows(findings) {
		for _, text := range row {
			b.WriteString("| " + humanize.Markdown(text) + " ")
		}
		b.WriteString("|\n")
		if i == 0 {
			b.WriteString("|---|" + strings.Repeat("--:|", len(row)-1) + "\n")
		}
	}
	b.WriteString("\n" + legend + "\n")
	if t.NoInvariant {
		b.WriteString("\nNo data was checked. " + application.Advice("    "))
	}
	return b.String()
}

// text returns the table for a terminal. Links get a table of their own, because they share no column with services.
func (t *Table) text(findings []*Finding) string {
	var b strings.Builder
	for _, links := range []bool{false, true} {
		part := Table{Cells: slices.DeleteFunc(slices.Clone(t.Cells), func(c Cell) bool { return c.Link != links })}
		if len(part.Cells) == 0 {
			continue
		}
		w := tabwriter.NewWriter(&b, 0, 0, 2, ' ', 0)
		for _, row := range part.rows(findings) {
			fmt.Fprintln(w, strings.Join(row, "\t"))
		}
		w.Flush()
		b.WriteString("\n")
	}
	return b.String() + strings.Join(humanize.Wrap(legend, humanize.LineMax), "\n") + "\n"
}
