package main

import (
	"cmp"
	"fmt"
	"io"
	"runtime"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"raftlab/chaos/fault"
	"raftlab/chaos/internal/chain"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/launch"
	"raftlab/chaos/internal/scenarios"
	"raftlab/chaos/internal/search/swarm"
	"raftlab/chaos/mutants"
	"raftlab/harness/suggest"
	"raftlab/harness/workload"
)

const namesMax = 60 // of a longer list, only the number of names is printed

// catalog is one table of `raftlab list`. The first row is the header, and the first cell of each other row is a name.
type catalog struct {
	name string
	use  string
	rows [][]string
}

func catalogs() ([]catalog, error) {
	timed := [][]string{{"SCENARIO", "WHAT IT DOES"}}
	listed := [][]string{{"SCENARIO", "SUBJECT", "WHAT IT DOES", "SOURCE"}}
	for _, s := range scenarios.Runnable() {
		if s.IsHunted() {
			listed = append(listed, []string{s.Name, s.Subject, s.Does, s.Source})
		} else {
			timed = append(timed, []string{s.Name, s.Does})
		}
	}

	faults := [][]string{{"FAULT", "WHAT IT DOES", "PARAMETERS"}}
	for _, f := range fault.Types() {
		faults = append(faults, []string{string(f.Kind), f.Does, parameters(f)})
	}

	hunted := [][]string{{"FAULT", "WHERE", "WHAT HAPPENS IN THE HUNT OF AN APPLICATION"}}
	for _, f := range swarm.ListedFaults {
		hunted = append(hunted, []string{f.Name, f.Where, f.What})
	}

	workloads := [][]string{{"WORKLOAD", "WHAT CLIENTS DO", "FUNCTIONS"}}
	for _, name := range launch.WorkloadNames() {
		w, _ := workload.Find(name) // the name is known
		workloads = append(workloads, []string{w.Name, w.About, strings.Trim(fmt.Sprint(w.Functions), "[]")})
	}

	systems := append([][]string{{"SYSTEM", "WHAT IT IS"}}, launch.SystemRows()...)

	bugs, err := mutants.All()
	if err != nil {
		return nil, err
	}
	planted := [][]string{{"MUTANT", "BREAKS", "FOUND IN"}}
	for _, m := range bugs {
		planted = append(planted, []string{m.ID, m.Breaks, m.Seen})
	}

	return []catalog{
		{"scenarios", "raftlab run NAME", timed},
		{"raft", "the scenarios with which the hunt of a cluster begins: raftlab run NAME", listed},
		{"faults", "raftlab run --faults NAME,NAME", faults},
		{"application", "the faults in the hunt of an application: --faults NAME,NAME of hunt or run", hunted},
		{"workloads", "raftlab run --workload NAME", workloads},
		{"systems", "raftlab run --system NAME, or your own system: raftlab init", systems},
		{"mutants", "planted bugs of raftd: raftlab run --mutant NAME", planted},
	}, nil
}

func listCommand(stdout io.Writer) *cobra.Command {
	var all bool
	c := &cobra.Command{
		Use:   "list [NAME...]",
		Short: "List scenarios, faults, workloads, systems and planted bugs",
		Long: `Prints the names of all scenarios, faults, workloads, systems and planted bugs. To read the descriptions of some names, give the
names: raftlab list partition-leader delay. To read the descriptions of a whole list, give its name: raftlab list scenarios.`,
		RunE: func(_ *cobra.Command, names []string) error {
			lists, err := catalogs()
			if err != nil {
				return err
			}
			if !all && len(names) == 0 {
				return printNames(stdout, lists)
			}
			return describe(stdout, lists, names)
		},
	}
	c.Flags().BoolVar(&all, "all", false, "describe everything")
	return c
}

// printNames prints the names of each list, or their number if there are many.
func printNames(stdout io.Writer, lists []catalog) error {
	for _, l := range lists {
		var names []string
		for _, row := range l.rows[1:] {
			names = append(names, row[0])
		}
		if len(names) > namesMax {
			names = []string{fmt.Sprintf("%d names; to print them, use raftlab list %s", len(names), l.name)}
		}
		fmt.Fprintf(stdout, "%s (%s)\n%s\n", strings.ToUpper(l.name), l.use, paragraph(strings.Join(names, " ")))
	}

	_, err := fmt.Fprintln(stdout, "raftlab list NAME describes a name or a whole list, and raftlab list --all describes everything.")
	return err
}

// describe prints the rows of these names and lists, or all rows if `names` is empty.
func describe(stdout io.Writer, lists []catalog, names []string) error {
	var known, found []string
	var tables [][][]string
	for _, l := range lists {
		table := l.rows[:1:1]
		known = append(known, l.name)
		for _, row := range l.rows[1:] {
			known = append(known, row[0])
			if len(names) == 0 || slices.Contains(names, row[0]) || slices.Contains(names, l.name) {
				table = append(table, row)
				found = append(found, row[0], l.name)
			}
		}
		if len(table) > 1 {
			tables = append(tables, table)
		}
	}

	for _, name := range names {
		if !slices.Contains(found, name) {
			return usage("there is no %q; %s", name, suggest.Hint(name, known, "`raftlab list` prints all names"))
		}
		if kind := fault.Kind(name); slices.Contains(fault.Kinds(), kind) && len(kind.Type().Params) > 0 {
			tables = append(tables, explained(kind.Type()))
		}
		if s, ok := scenarios.Named(name); ok && len(s.Plan()) > 0 {
			tables = append(tables, explainedPlan(s.Plan()))
		}
	}

	for i, table := range tables {
		if i > 0 {
			fmt.Fprintln(stdout)
		}
		fmt.Fprint(stdout, humanize.Table(table))
	}
	return nil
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

// explainedPlan returns a table of what happens under each leader of a chain, or at each step.
func explainedPlan(plan chain.Plan) [][]string {
	rows := [][]string{{"ITEM", "PLAN", "MEANING"}}
	for n, item := range plan {
		number := fmt.Sprint(n + 1)
		_, isStep := item.Step()
		for _, m := range item.Meanings() {
			if isStep && number != "" {
				m.Word = item[0]
			}
			rows = append(rows, []string{number, string(m.Word), m.Text})
			number = ""
		}
	}
	return rows
}

func versionCommand(stdout io.Writer) *cobra.Command {
	return &cobra.Command{
		Use:   "version",
		Short: "Print the commit and the Go version of this program",
		Args:  noWords,
		RunE: func(*cobra.Command, []string) error {
			_, err := fmt.Fprintln(stdout, version())
			return err
		},
	}
}

func version() string {
	return fmt.Sprintf("raftlab %s, %s, %s/%s", launch.Revision(), runtime.Version(), runtime.GOOS, runtime.GOARCH)
}

// completion adds the command `completion` of cobra, and makes it report an error for an unknown shell.
func completion(root *cobra.Command) {
	root.InitDefaultCompletionCmd()
	c, _, err := root.Find([]string{"completion"})
	if err != nil {
		return
	}
	c.Short = "Print a script for shell completion: source <(raftlab completion bash), or zsh, fish, powershell"
	c.Args = cobra.ArbitraryArgs
	c.RunE = func(_ *cobra.Command, args []string) error {
		return usage("shell %q is not supported; use bash, zsh, fish or powershell", strings.Join(args, " "))
	}
	for _, shell := range c.Commands() {
		shell.Args = noWords // an error of noWords sets the exit code for wrong usage, but an error of cobra does not
	}
}

func words(all ...string) cobra.CompletionFunc {
	return cobra.FixedCompletions(all, cobra.ShellCompDirectiveNoFileComp)
}

func scenarioWords(*cobra.Command, []string, string) (known []string, _ cobra.ShellCompDirective) {
	for _, s := range scenarios.Runnable() {
		known = append(known, s.Name+"\t"+s.Does)
	}
	return known, cobra.ShellCompDirectiveNoFileComp
}

func mutantWords(*cobra.Command, []string, string) (known []string, _ cobra.ShellCompDirective) {
	all, _ := mutants.All() // the command itself reports this error
	for _, m := range all {
		known = append(known, m.ID+"\t"+m.Breaks)
	}
	return known, cobra.ShellCompDirectiveNoFileComp
}

func completeFlags(c *cobra.Command, flags map[string]cobra.CompletionFunc) {
	for name, complete := range flags {
		if err := c.RegisterFlagCompletionFunc(name, complete); err != nil {
			panic(err)
		}
	}
}
