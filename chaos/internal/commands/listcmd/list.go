// Package listcmd is `raftlab list`, which explains the names that the lab accepts and prints.
//
//	raftlab list partition-leader delay
//
// Each kind of name is a catalog: a table that is built from the package that owns the names. list.go has those that flags accept,
// and findings.go those that findings print. The command only selects rows, and changes nothing.
package listcmd

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"raftlab/chaos/internal/commands/console"
	"raftlab/chaos/internal/commands/exit"
	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/generate/applist"
	"raftlab/chaos/internal/generate/scenarios"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/launch"
	"raftlab/chaos/mutants"
	"raftlab/harness"
	"raftlab/harness/workload"
	"raftlab/internal/host/ownname"
	"raftlab/internal/sets"
	"raftlab/internal/text/suggest"
)

const (
	namesMax      = 60 // of a longer list, only the number of names is printed
	subjectColumn = "SUBJECT"
	bugsList      = "bugs"
)

// firstScenarios are those that `raftlab list` shows without arguments: at least one of each subject, and no two that are alike.
var firstScenarios = []string{
	"default", "no-faults", "everything", "partition-leader", "partition-minority", "one-way", "slow-link", "kill-leader", "kill-all",
	"pause-leader", "rolling-restart", "member-churn", "churn-and-crashes", "lost-writes", "disk-full", "clock-jump", "deposed-leader",
	"figure-8", "split-vote", "late-snapshot", "partial-partition",
}

// catalog is one table of `raftlab list`. The first row is the header, and the first cell of each other row is a name.
type catalog struct {
	name string
	use  string
	rows [][]string
}

// subjectOf returns the subject of a scenario, and nothing for the rows of other lists.
func (c catalog) subjectOf(row []string) string {
	if c.rows[0][1] != subjectColumn {
		return ""
	}
	return row[1]
}

func catalogs() ([]catalog, error) {
	faults := [][]string{{"FAULT", "WHAT IT DOES", "PARAMETERS"}}
	for _, f := range fault.Types() {
		faults = append(faults, []string{humanize.Fault(string(f.Kind)), f.Does, parameters(f)})
	}

	hunted := [][]string{{"FAULT", "WHERE", "WHAT HAPPENS IN AN APPLICATION HUNT"}}
	for _, f := range applist.Faults {
		hunted = append(hunted, []string{f.Name, f.Where, f.What})
	}

	workloads := [][]string{{"WORKLOAD", "WHAT CLIENTS DO", "OPERATIONS"}}
	for _, name := range launch.WorkloadNames() {
		w, _ := workload.Find(name) // the name is known
		workloads = append(workloads, []string{w.Name, w.About, strings.Trim(fmt.Sprint(w.Functions), "[]")})
	}

	systems := append([][]string{{"SYSTEM", "WHAT IT IS"}}, launch.SystemRows()...)

	bugs, err := mutants.All()
	if err != nil {
		return nil, err
	}
	planted := [][]string{{"PLANTED BUG", "BREAKS", "FOUND IN"}}
	for _, m := range bugs {
		planted = append(planted, []string{m.ID, m.Breaks, m.Seen})
	}

	return []catalog{
		{"scenarios", ownname.Command() + " run NAME", scenarioRows()},
		{"faults", ownname.Command() + " run --faults NAME,NAME", faults},
		{"application", "faults for applications: hunt or run with --faults NAME,NAME", hunted},
		{"workloads", ownname.Command() + " run --workload NAME", workloads},
		{"systems", ownname.Command() + " run --system NAME, or your own system: " + ownname.Command() + " init", systems},
		{bugsList, "planted bugs in raftd: " + ownname.Command() + " run --mutant NAME", planted},
	}, nil
}

func scenarioRows() [][]string {
	rows := [][]string{{"SCENARIO", subjectColumn, "IN A HUNT", "WHAT IT DOES"}}
	for _, s := range scenarios.Runnable() {
		inHunt := "no"
		does := s.Does
		if s.IsHunted() {
			inHunt = "yes"
			does += " (" + s.Source + ")"
		}
		if s.OnlyVirtual() {
			does += "; needs --backend virtual"
		}
		rows = append(rows, []string{s.Name, s.Subject, inHunt, does})
	}
	return rows
}

// Command returns `raftlab list`.
func Command(stdout io.Writer) *cobra.Command {
	var all bool
	c := &cobra.Command{
		Use:   "list [NAME...]",
		Short: "List scenarios, faults, workloads, systems and planted bugs",
		Long: `Without arguments, prints only names, and only the most common scenarios. Given a name or a whole list, it prints descriptions. It also
explains the terms in a finding, such as its symptom or the actions in its schedule.`,
		Example: `  raftlab list                          # the common names
  raftlab list scenarios                # describe a whole list
  raftlab list partition-leader delay   # describe a scenario and a fault
  raftlab list no-commit mute:b,need:b  # explain a symptom and a plan`,
		RunE: func(_ *cobra.Command, names []string) error {
			if len(names) == 1 && strings.TrimSuffix(names[0], "s") == "schedule" {
				_, err := fmt.Fprint(stdout, console.PlainText(harness.ScheduleManual))
				return err
			}

			lists, err := catalogs()
			if err != nil {
				return err
			}
			if !all && len(names) == 0 {
				return printNames(stdout, lists)
			}
			return describe(stdout, slices.Concat(findingCatalogs(), lists), names)
		},
	}
	c.Flags().BoolVar(&all, "all", false, "describe everything, including the less common scenarios")
	return c
}

func printNames(stdout io.Writer, lists []catalog) error {
	for _, l := range lists {
		fmt.Fprintf(stdout, "%s (%s)\n%s\n", strings.ToUpper(l.name), l.use, l.names())
	}

	_, err := fmt.Fprint(stdout, ownname.Command()+" list NAME describes a name, a subject or a whole list, and --all describes everything.\n"+
		"For the terms in a finding, list plan, symptoms, patterns, checks or promises.\n")
	return err
}

// names returns the names, or their number if there are many. Of the scenarios, it returns the first ones by their subjects.
func (c catalog) names() (text string) {
	bySubject := map[string][]string{}
	omitted := 0
	for _, row := range c.rows[1:] {
		subject := c.subjectOf(row)
		if subject != "" && !slices.Contains(firstScenarios, row[0]) {
			omitted++
			continue
		}
		bySubject[subject] = append(bySubject[subject], row[0])
	}

	for _, subject := range slices.Sorted(maps.Keys(bySubject)) {
		names := bySubject[subject]
		switch {
		case subject != "":
			text += console.Hanging(fmt.Sprintf("%s%-13s", console.Indent, subject), strings.Join(names, " "), humanize.LineMax) + "\n"
		case len(names) > namesMax:
			text += console.Paragraph(fmt.Sprintf("%d names; to print them, use %s list %s", len(names), ownname.Command(), c.name))
		default:
			text += console.Paragraph(strings.Join(names, " "))
		}
	}

	if omitted > 0 {
		text += console.Paragraph(fmt.Sprintf("%d more; to print them, use %s list %s, or --all", omitted, ownname.Command(), c.name))
	}
	return text
}

// describe prints the rows of these names, subjects and lists, or all rows if `names` is empty.
func describe(stdout io.Writer, lists []catalog, names []string) error {
	names = splitSymptoms(names)
	for i, name := range names {
		names[i] = humanize.Fault(name)
		if name == "mutants" { // the list of the values of --mutant
			names[i] = bugsList
		}
	}
	isAsked := func(name string) bool { return slices.Contains(names, name) }

	var known []string
	var tables [][][]string
	for _, l := range lists {
		table := l.rows[:1:1]
		for _, row := range l.rows[1:] {
			selectors := []string{row[0], l.name, cmp.Or(l.subjectOf(row), l.name)}
			known = sets.Union(known, selectors)
			if len(names) == 0 || slices.ContainsFunc(selectors, isAsked) {
				table = append(table, row)
			}
		}
		if len(table) > 1 {
			tables = append(tables, table)
		}
	}

	for _, name := range names {
		details, err := detailsOf(name, known)
		if err != nil {
			return err
		}
		tables = append(tables, details...)
	}

	for i, table := range tables {
		if i > 0 {
			fmt.Fprintln(stdout)
		}
		fmt.Fprint(stdout, humanize.Table(table))
	}
	return nil
}

// glossaryPage explains the words of the console that are no names, such as "proven".
const glossaryPage = "harness/docs/reference/glossary.md"

// detailsOf returns the parameters of a fault, and the plans of a scenario. A name that is not known must be a plan itself.
func detailsOf(name string, known []string) (tables [][][]string, _ error) {
	kind, isType := fault.KindOf(name)
	if isType && len(kind.Type().Params) > 0 {
		tables = append(tables, explained(kind.Type()))
	}

	scenario, _ := scenarios.Named(name) // other names have no plans
	plans := scenario.Plans()
	if !slices.Contains(known, name) {
		plans = []string{strings.TrimPrefix(name, "plan=")}
	}

	for _, plan := range plans {
		table, err := explainedPlan(plan)
		if err != nil {
			advice := "`" + ownname.Command() + " list --all` prints all names"
			if strings.ContainsAny(name, ":,+") {
				advice = humanize.OneLine(err)
			}
			hint := suggest.Hint(name, suggestionsFor(name, known), advice)
			return nil, exit.Usage("there is no %q; %s (for other terms, see %s)", name, hint, glossaryPage)
		}
		tables = append(tables, table)
	}
	return tables, nil
}

// suggestionsFor returns the known names that may be suggested for an unknown one. A name with a colon gets only variants, such as
// redis:safe, because mute is no help for mute:z.
func suggestionsFor(name string, known []string) []string {
	return sets.Filter(known, func(other string) bool { return strings.Contains(other, ":") || !strings.Contains(name, ":") })
}

func parameters(f fault.Type) string {
	var all []string
	for _, p := range f.Params {
		text := p.Name + "=" + p.Default
		if len(p.Words) > 0 {
			text += " (" + strings.Join(p.Words, ", ") + ")"
		}
		all = append(all, text)
	}
	if len(all) == 0 {
		return "-"
	}
	return strings.Join(all, " ")
}

// explained returns a table of the parameters of a fault.
func explained(f fault.Type) [][]string {
	rows := [][]string{{"PARAMETER", "DEFAULT", "ALLOWED", "MEANING"}}
	for _, p := range f.Params {
		allowed := cmp.Or(strings.Join(p.Words, ", "), string(p.Unit))
		if p.Max != "" {
			allowed = p.Min + " to " + p.Max
		}
		rows = append(rows, []string{p.Name, cmp.Or(p.Default, "-"), allowed, p.Means})
	}
	return rows
}
