package main

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/launch"
	"raftlab/harness"
	"raftlab/internal/host/ownname"
	"raftlab/internal/text/suggest"
)

// commandGroups is the order of the commands in the help. A command that is not listed is a tool.
var commandGroups = []struct{ title, names string }{
	{"Test a system", "run init hunt list doctor"},
	{"Inspect results", "report check replay shrink serve export"},
	{toolsTitle, ""},
	{"Test raftd and the lab itself", "sim bugs reproduce"},
}

const toolsTitle = "Tools"

const rootAbout = `raftlab starts a system, injects kills, pauses and network partitions, and checks that it stays linearizable and recovers.`

// rootExamples begins with the uses of raftd, goes on with the user's own store, and ends with any other project.
const rootExamples = `  docker compose up -d               # in a clone: start five raftd nodes
  raftlab run --project raftlab      # test that cluster under faults
  make chaos                         # run the full chaos suite
  make chaos BACKEND=docker          # in CI: writes runs/junit.xml
  curl -X PUT localhost:8000/k -d 1  # write a key to the running cluster
  raftlab init                       # your own store: set up its client
  raftlab hunt . --backend virtual   # then search for bugs in its Raft
  raftlab hunt .                     # any other compose project`

// addHelpFlags gives every command the flags --help and --help-all. They share a variable, because cobra prints the help only if the
// value of --help is true (Command.execute).
func addHelpFlags(root *cobra.Command) {
	var asked bool
	root.PersistentFlags().BoolVarP(&asked, "help", "h", false, "show help")
	root.PersistentFlags().BoolVar(&asked, "help-all", false, "show help for all commands and flags")
}

// topics are `raftlab help client` and the like. Cobra treats a command that cannot run as a topic.
func topics() []*cobra.Command {
	topic := func(name, about string, text func() string, aliases ...string) *cobra.Command {
		c := &cobra.Command{Use: name, Short: about, Aliases: aliases}
		c.SetHelpFunc(func(c *cobra.Command, _ []string) { fmt.Fprint(c.OutOrStdout(), text()) })
		return c
	}
	page := func(markdown string) func() string {
		return func() string { return plainText(markdown) }
	}

	return []*cobra.Command{
		topic("applications", "Testing any compose project, with or without a load", page(harness.ApplicationManual)),
		topic("client", "Describing an HTTP API or writing a client", page(harness.ClientManual)),
		topic("histories", "Models and --map rules for checking a history", historiesHelp, "history", "models"),
		topic("schedule", "Writing a fault schedule", page(harness.ScheduleManual), "schedules"),
	}
}

// printHelp prints the help text of a command: its short help if it has one, and with --help-all the whole text, wrapped at
// humanize.LineMax. Without `sections`, all flags are in one.
func printHelp(c *cobra.Command, sections ...launch.Section) {
	short, hasShort := shortHelps[c.CommandPath()]
	if hasShort && !c.Flags().Changed("help-all") {
		short.print(c)
		return
	}

	out := c.OutOrStdout()
	printHead(c, rewrap(strings.TrimSpace(c.Long)))
	if !c.HasParent() {
		printGroups(c, commandNames(c), humanize.LineMax)
	} else if c.HasAvailableSubCommands() {
		printCommands(c, "Commands", commandNames(c), humanize.LineMax)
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

// refuseUnknownTopics makes `raftlab help WORD` an error if WORD is no command and no topic. Cobra would print the general help.
func refuseUnknownTopics(root *cobra.Command) {
	root.InitDefaultHelpCmd()
	help, _, _ := root.Find([]string{"help"}) // the line above has added it
	help.Args = func(_ *cobra.Command, args []string) error {
		if c, _, _ := root.Find(args); len(args) == 0 || c != root {
			return nil
		}
		others := ownname.Command() + " help lists the commands and topics"
		if page := installedManual(); page != "" {
			others += ", and the manual is at " + page
		}
		known := append(commandNames(root), "applications", "client", "histories", "schedule")
		return usage("unknown help topic %q; %s", args[0], suggest.Hint(args[0], known, others))
	}
}

// installedManual returns the first page of the manual that was installed with this raftlab, or "".
func installedManual() string {
	program, err := os.Executable()
	if err != nil {
		return ""
	}
	return manualOf(program)
}

func manualOf(program string) string {
	page := filepath.Join(filepath.Dir(program), "..", "share", "doc", "raftlab", "README.md")
	if _, err := os.Stat(page); err != nil {
		return ""
	}
	return page
}

var (
	// prose matches lines that are not indented and follow each other.
	prose = regexp.MustCompile(`(?m)^\S.*(\n\S.*)*`)
	// tableRow matches an indented line with columns, and captures its last column. Other indented lines are commands, which stay whole.
	tableRow = regexp.MustCompile(`(?m)^( +\S.*  )([^ #\n].*)`)
)

// rewrap wraps the sentences and the tables of a help text.
func rewrap(text string) string {
	text = prose.ReplaceAllStringFunc(text, func(lines string) string {
		return hanging("", strings.Join(strings.Fields(lines), " "), humanize.LineMax)
	})
	return tableRow.ReplaceAllStringFunc(text, func(row string) string {
		columns := tableRow.FindStringSubmatch(row)
		return hanging(columns[1], columns[2], humanize.LineMax)
	})
}

// These match the Markdown that the manual uses.
var (
	codeFence = regexp.MustCompile("(?m)^ *```.*\n")
	codeLine  = regexp.MustCompile(`(?m)^.`)
	// inlineMarkup captures the text of a link or of italics. It also matches the marks of bold text, and comments.
	inlineMarkup = regexp.MustCompile(`!?\[([^\]]+)\]\([^)]+\)|\*\*|\B\*([a-z][a-z ]+)\*\B|<!--.*-->\n\n`)
	// textBlock matches a heading, a table, a paragraph or a list item.
	textBlock = regexp.MustCompile(`(?m)^\S.*(\n[^-\d\n].*)*`)
)

// plainText renders a page of the manual for a terminal.
func plainText(markdown string) string {
	var text strings.Builder
	for i, part := range codeFence.Split(markdown, -1) {
		isCode := i%2 == 1
		if isCode {
			text.WriteString(codeLine.ReplaceAllString(part, "    $0"))
		} else {
			text.WriteString(textBlock.ReplaceAllStringFunc(inlineMarkup.ReplaceAllString(part, "$1$2"), plainBlock))
		}
	}
	return text.String()
}

func plainBlock(block string) string {
	switch {
	case strings.HasPrefix(block, "#"):
		return strings.ToUpper(strings.TrimLeft(block, "# "))
	case strings.HasPrefix(block, "- "):
		return hanging("- ", block[len("- "):], humanize.LineMax)
	case !strings.HasPrefix(block, "| "):
		return hanging("", block, humanize.LineMax)
	}

	lines := strings.Split(strings.NewReplacer("`", "", `\*`, "*", `\<`, "<").Replace(block), "\n")
	lines[1] = strings.ToUpper(lines[0]) // the header replaces the rule below it
	var rows [][]string
	for _, line := range lines[1:] {
		rows = append(rows, strings.Split(strings.Trim(line, "|"), " | "))
	}
	return strings.TrimSuffix(humanize.Table(rows), "\n")
}

// hanging returns the label, and the text wrapped to the right of it.
func hanging(label, text string, width int) string {
	const narrowest = 30
	return label + strings.Join(humanize.Wrap(text, max(narrowest, width-len(label))), "\n"+strings.Repeat(" ", len(label)))
}

// printGroups prints the commands with these names, each in its group.
func printGroups(root *cobra.Command, shown []string, width int) {
	tools := slices.Clone(shown)
	for _, g := range commandGroups {
		tools = slices.DeleteFunc(tools, func(name string) bool { return slices.Contains(strings.Fields(g.names), name) })
	}

	for _, g := range commandGroups {
		names := slices.DeleteFunc(strings.Fields(g.names), func(name string) bool { return !slices.Contains(shown, name) })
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
				fmt.Fprintln(out, hanging(fmt.Sprintf("  %-13s", name), c.Short, width))
			}
		}
	}
}
