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
	"raftlab/chaos/internal/steps"
	"raftlab/chaos/verdict"
	"raftlab/internal/sets"
)

// Table says how an application has recovered from each fault at each service, link and step.
type Table struct {
	Services []string           `json:"services,omitempty"`
	Links    []application.Link `json:"links,omitempty"`
	Steps    steps.Catalog      `json:"steps,omitzero"`

	Cells       []Cell      `json:"cells"`
	Suspicions  []Suspicion `json:"suspicions,omitempty"`
	OpenSigns   []OpenSign  `json:"open_signs,omitempty"`
	Data        string      `json:"data"` // what a PASS shows about the data; empty after a FAIL
	NoInvariant bool        `json:"no_invariant,omitempty"`
	Shard       string      `json:"shard,omitempty"`
	Needs       string      `json:"-"` // the flag with which a hunt would finish the first pass

	known   application.Record // of the first run, but a container is observed once any run has seen it work
	doubted []string           // the containers that have had errors under load in a later run
	doubts  string             // the end of Data, which tells these errors
}

// Cell is one fault at one target.
type Cell struct {
	Target    string `json:"target"`
	Link      bool   `json:"link,omitempty"`
	AtStep    bool   `json:"step,omitempty"`
	Fault     string `json:"fault"`
	Listed    bool   `json:"listed,omitempty"` // otherwise it was drawn, or shrinking has led to it
	FirstPass bool   `json:"first_pass,omitempty"`

	Proven     int           `json:"proven"`               // number of tries with evidence and a recovery
	Unobserved int           `json:"unobserved,omitempty"` // those in which the target has shown no sign of work
	Unproven   int           `json:"unproven,omitempty"`   // number of tries without evidence
	GivenUp    bool          `json:"given_up,omitempty"`   // its second try had no result either
	Took       time.Duration `json:"took_ns"`              // the longest recovery that the lab has observed
	Failed     []string      `json:"failed,omitempty"`     // names of checks
	Suspect    bool          `json:"suspect,omitempty"`    // a check has failed, and this or another fault of the run is to blame
}

// Suspicion is an application.Suspicion, with the entry after which it came first.
type Suspicion struct {
	Container string     `json:"container"`
	Text      string     `json:"text"`
	After     string     `json:"after,omitempty"`
	Step      *StepStory `json:"step,omitempty"` // if that entry is at a step
}

func (s Suspicion) String() string {
	text := s.Container + ": " + s.Text
	if s.After != "" {
		text = "after " + s.After + ", " + text
	}
	return humanize.Printable(text)
}

func newTable(list *swarm.List, shard Shard) *Table {
	known := &list.Known
	t := &Table{Services: known.Services(), Links: known.Links, Steps: list.Steps(), Shard: shard.String()}
	t.known = *known
	t.known.Containers = slices.Clone(known.Containers)
	t.Data = known.DataChecked()
	t.NoInvariant = len(known.Invariants) == 0
	return t
}

func (t *Table) find(target, name string) int {
	return slices.IndexFunc(t.Cells, func(c Cell) bool { return c.Target == target && c.Fault == name })
}

func (t *Table) cell(group application.Group) *Cell {
	if t.find(group.Target, group.Name) < 0 {
		t.Cells = append(t.Cells, Cell{Target: group.Target, Link: group.Link, AtStep: group.AtStep, Fault: group.Name})
	}
	return &t.Cells[t.find(group.Target, group.Name)]
}

// list adds an entry of the list.
func (t *Table) list(entry swarm.Entry) {
	c := t.cell(entry.Group)
	c.Listed = true
	c.FirstPass = c.FirstPass || entry.FirstPass
}

// add enters the groups of a run, and returns a line for each new suspicion.
func (t *Table) add(o *outcome) (lines []string) {
	if o.Application == nil {
		return nil
	}
	if len(o.failure) == 0 {
		t.updateData(o.Application)
	}

	for _, group := range o.groups {
		if group.Target != "" {
			t.cell(group.Group).add(group, !o.Application.Observed(group.faults[0].Nodes))
		}
	}

	t.addOpenSigns(o)

	for _, seen := range o.Application.Suspicions {
		same := func(s Suspicion) bool { return s.Container == seen.Container && s.Text == seen.Text }
		if slices.ContainsFunc(t.Suspicions, same) {
			continue
		}

		suspicion := Suspicion{Container: seen.Container, Text: seen.Text}
		if i := slices.IndexFunc(o.groups, func(group triedGroup) bool { return group.Has(seen.Fault) }); i >= 0 {
			suspicion.After = o.groups[i].String()
		}
		if trials := o.Application.StruckBy(seen.Fault); len(trials) == 1 && len(trials[0].Lines) > 0 {
			suspicion.Step = storyOf(trials[0], o.Application)
		}
		t.Suspicions = append(t.Suspicions, suspicion)
		lines = append(lines, "suspicion: "+suspicion.String())
	}
	return lines
}

// updateData adds what a run has seen of the containers. The first run may be too short to see a service work for a slow load.
func (t *Table) updateData(seen *application.Record) {
	for _, c := range seen.Containers {
		if c.UnderLoad != "" && !slices.Contains(t.doubted, c.Name) {
			t.doubted = append(t.doubted, c.Name)
			t.doubts += "; in a run, " + c.Doubt()
		}

		i := slices.IndexFunc(t.known.Containers, func(known application.Container) bool { return known.Name == c.Name })
		if i >= 0 && !c.NotObserved {
			t.known.Containers[i].NotObserved = false
		}
	}
	t.Data = t.known.DataChecked() + t.doubts
}

func (c *Cell) add(group triedGroup, unobserved bool) {
	c.Failed = fault.Union(c.Failed, group.failed)
	c.Suspect = c.Suspect || len(group.blamed) > 0

	switch {
	case group.noEvidence:
		c.Unproven++
	case group.proven && unobserved:
		c.Proven++
		c.Unobserved++
	case group.proven:
		c.Proven++
		c.Took = max(c.Took, group.took)
	}
}

func (c Cell) name() string { return application.Group{Target: c.Target, Name: c.Fault}.String() }

// notReached reports whether the message of a step has come in neither of its tries.
func (c Cell) notReached() bool { return c.AtStep && c.GivenUp && c.Proven == 0 && c.Unproven > 0 }

// finding returns the finding that the fault has caused, or nil.
func (c Cell) finding(findings []*Finding) *Finding {
	var found *Finding
	for _, f := range findings {
		causes := f.Confirmed() && !f.Faultless && len(sets.Intersect(f.Checks, c.Failed)) > 0
		// Several findings can have the same check.
		if causes && (found == nil || slices.Contains(f.Entries, c.name())) {
			found = f
		}
	}
	return found
}

func (c Cell) text(findings []*Finding) string {
	seconds := ""
	if c.Proven > c.Unobserved {
		seconds = fmt.Sprintf("%.1f", c.Took.Seconds())
	}

	switch {
	case c.finding(findings) != nil:
		return "FAIL"
	case len(c.Failed) > 0:
		return "fail?"
	case c.AtStep && c.Proven > 0: // several trials share the time of one recovery
		return "ok"
	case c.Suspect:
		return seconds + "!"
	case seconds != "":
		return seconds
	case c.Proven > 0:
		return "not observed"
	case c.notReached():
		return "not reached"
	case c.Unproven > 0 || c.GivenUp:
		return "?"
	}
	return "–"
}

const legend = "Seconds from the heal until all worked again. FAIL: a finding. fail?: a failure that is no finding, or " +
	"belongs to another. !: a check failed later, because of this or another fault of its run. " +
	"not observed: the service shows no sign of work. " +
	"?: no evidence or no verdict, for example because nothing used the connection. –: the hunt ended before it had judged this fault."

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

// part returns a table with only some of the cells.
func (t *Table) part(has func(Cell) bool) *Table {
	return &Table{Cells: slices.DeleteFunc(slices.Clone(t.Cells), func(c Cell) bool { return !has(c) })}
}

func markdownTable(rows [][]string) string {
	var b strings.Builder
	for i, row := range rows {
		for _, text := range row {
			b.WriteString("| " + humanize.Markdown(text) + " ")
		}
		b.WriteString("|\n")
		if i == 0 {
			b.WriteString("|---|" + strings.Repeat("--:|", len(row)-1) + "\n")
		}
	}
	return b.String()
}

// section returns the part of the page about an application.
func (t *Table) section(findings []*Finding) string {
	var b strings.Builder
	if byClock := t.part(func(c Cell) bool { return !c.AtStep }); len(byClock.Cells) > 0 {
		b.WriteString("\n## Recovery\n\n" + markdownTable(byClock.rows(findings)) + "\n" + legend + "\n")
	}
	b.WriteString(t.stepsSection(findings))
	b.WriteString(t.openSignsSection())

	if len(t.Suspicions) > 0 {
		b.WriteString("\nThese suspicions do not change the verdict:\n\n")
	}
	for _, suspicion := range t.Suspicions {
		b.WriteString("- " + markdown(suspicion.String()) + "\n")
	}
	if t.NoInvariant {
		b.WriteString("\nNo data was checked. " + application.Advice("    "))
	}
	return b.String()
}

// text returns the table for a terminal. Links get a table of their own, because they share no column with services.
func (t *Table) text(findings []*Finding, whole verdict.Verdict) string {
	var b strings.Builder
	for _, links := range []bool{false, true} {
		part := t.part(func(c Cell) bool { return c.Link == links && !c.AtStep })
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
	if b.Len() > 0 {
		b.WriteString(strings.Join(humanize.Wrap(legend, humanize.LineMax), "\n") + "\n")
	}

	for _, suspicion := range t.Suspicions {
		b.WriteString("\n" + strings.Join(humanize.Wrap("Suspicion: "+suspicion.String(), humanize.LineMax), "\n") + "\n")
	}
	if t.NoInvariant && whole == verdict.Pass {
		b.WriteString("\nNo data was checked. " + application.Advice("    "))
	}
	return b.String()
}
