package help

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"raftlab/chaos/internal/commands/console"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/launch"
	"raftlab/internal/host/ownname"
	"raftlab/internal/sets"
)

// commandGroups is the order of the commands in the help. A command that is not listed is a tool.
var commandGroups = []struct{ title, names string }{
	{"Test a system", "run init hunt list doctor"},
	{"Inspect results", "report check replay shrink serve export"},
	{toolsTitle, ""},
	{"Test raftd and the lab itself", "sim bugs reproduce"},
}

const toolsTitle = "Tools"

// addHelpFlags gives every command the flags --help and --help-all. They share a variable, because cobra prints the help only if the
// value of --help is true (Command.execute).
func addHelpFlags(root *cobra.Command) {
	var asked bool
	root.PersistentFlags().BoolVarP(&asked, "help", "h", false, "show help")
	root.PersistentFlags().BoolVar(&asked, "help-all", false, "show help for all commands and flags")
}

// Print prints the help text of a command: its short help if it has one, and with --help-all the whole text, wrapped at
// humanize.LineMax. Without `sections`, all flags are in one.
func Print(c *cobra.Command, sections ...launch.Section) {
	short, hasShort := shortHelps[c.CommandPath()]
	if hasShort && !c.Flags().Changed("help-all") {
		short.print(c)
		return
	}

	out := c.OutOrStdout()
	printHead(c, console.Rewrap(strings.TrimSpace(c.Long)))
	if !c.HasParent() {
		printGroups(c, CommandNames(c), humanize.LineMax)
	} else if c.HasAvailableSubCommands() {
		printCommands(c, "Commands", CommandNames(c), humanize.LineMax)
	}

	if sections == nil {
		sections = []launch.Section{{Title: "Flags", Flags: c.Flags()}}
	}
	for _, s := range sections {
		if s.Flags.HasAvailableFlags() {
			fmt.Fprintf(out, "\n%s:\n%s", s.Title, flagUsages(s.Flags, humanize.LineMax))
		}
	}

	if !c.HasParent() {
		fmt.Fprintln(out)
		printFurtherHelp(out)
	}
}

// flagUsages returns the help of the flags, wrapped at a number of columns unless that is 0.
func flagUsages(flags *pflag.FlagSet, columns int) string {
	shown := pflag.NewFlagSet("", pflag.ContinueOnError)
	shown.SortFlags = flags.SortFlags
	flags.VisitAll(func(f *pflag.Flag) {
		flag := *f
		if flag.Value.Type() == "bool" {
			flag.Value = bareSwitch{flag.Value}
		}
		shown.AddFlag(&flag)
	})
	return shown.FlagUsagesWrapped(columns)
}

// A bareSwitch is shown by its name alone. After a flag of the type bool, pflag prints [=true|false], which widens the whole column.
type bareSwitch struct{ pflag.Value }

func (bareSwitch) Type() string { return "boolfunc" }

// printHead prints a command's one-line summary, its examples, its description and its usage.
func printHead(c *cobra.Command, about string) {
	out := c.OutOrStdout()
	fmt.Fprintln(out, c.Short)
	if c.Example != "" {
		fmt.Fprintf(out, "\nExamples:\n%s\n", asTyped(c.Example))
	}
	if about != "" {
		fmt.Fprintf(out, "\n%s\n", about)
	}

	line := c.UseLine()
	if c.HasAvailableSubCommands() {
		line = c.CommandPath() + " COMMAND"
	}
	fmt.Fprintf(out, "\nUsage:\n%s\n", asTyped("  "+line))
}

// exampleStart matches the program of an example. The examples name it as it is in PATH, because the man pages have them too.
var exampleStart = regexp.MustCompile(`(?m)^  raftlab\b`)

// beforeComment matches the spaces that align the comment of an example.
var beforeComment = regexp.MustCompile(` {2,}# `)

// asTyped returns examples as this user must type them, with their comments in one column.
func asTyped(examples string) string {
	typed := exampleStart.ReplaceAllLiteralString(examples, "  "+ownname.Command())

	var aligned strings.Builder
	columns := tabwriter.NewWriter(&aligned, 0, 0, 2, ' ', 0)
	io.WriteString(columns, beforeComment.ReplaceAllLiteralString(typed, "\t# "))
	columns.Flush() // a Builder returns no error
	return aligned.String()
}

// typedPath returns what this user types to execute a command.
func typedPath(c *cobra.Command) string {
	return ownname.Command() + strings.TrimPrefix(c.CommandPath(), c.Root().Name())
}

func printFurtherHelp(out io.Writer) {
	fmt.Fprintln(out, ownname.Command()+" help COMMAND describes a command.")
	fmt.Fprintln(out, ownname.Command()+" help TOPIC prints a guide: applications, client, histories, schedule.")
	if page := installedManual(); page != "" {
		fmt.Fprintln(out, "Manual: "+page)
	}
}

// installedManual returns the first page of the manual that was installed with this raftlab, or "".
func installedManual() string {
	program, err := os.Executable()
	if err != nil {
		return ""
	}
	return ManualOf(program)
}

func ManualOf(program string) string {
	page := filepath.Join(filepath.Dir(program), "..", "share", "doc", "raftlab", "README.md")
	if _, err := os.Stat(page); err != nil {
		return ""
	}
	return page
}

// printGroups prints the commands with these names, each in its group.
func printGroups(root *cobra.Command, shown []string, width int) {
	tools := shown
	for _, g := range commandGroups {
		tools = sets.Except(tools, strings.Fields(g.names))
	}

	for _, g := range commandGroups {
		names := sets.Intersect(strings.Fields(g.names), shown)
		if g.title == toolsTitle {
			names = tools
		}
		if len(names) > 0 {
			printCommands(root, g.title, names, width)
		}
	}
}

func printCommands(parent *cobra.Command, title string, names []string, width int) {
	out := parent.OutOrStdout()
	fmt.Fprintf(out, "\n%s:\n", title)
	for _, name := range names {
		for _, c := range parent.Commands() {
			if c.Name() == name {
				fmt.Fprintln(out, console.Hanging(fmt.Sprintf("  %-13s", name), c.Short, width))
			}
		}
	}
}
