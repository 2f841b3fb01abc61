package main

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/launch"
	"raftlab/harness"
	"raftlab/harness/suggest"
)

// commandGroups is the order of the commands in `raftlab --help`. A command that is not listed is a tool.
var commandGroups = []struct{ title, names string }{
	{"Test a system", "init hunt run list doctor"},
	{"Study a result", "report check replay shrink serve export"},
	{toolsTitle, ""},
	{"Test raftd and the lab itself", "sim bugs reproduce"},
}

const toolsTitle = "Tools"

const rootExamples = `  raftlab run partition-leader               # try it: five nodes of raftd, and an isolated leader
  raftlab init                               # prepare the compose project in this folder
  raftlab hunt --system . --for 10m          # search for bugs in that project`

// topics are `raftlab help client` and the like. Cobra treats a command that cannot run as a topic.
func topics() []*cobra.Command {
	topic := func(name, about, page string) *cobra.Command {
		c := &cobra.Command{Use: name, Short: about}
		c.SetHelpFunc(func(c *cobra.Command, _ []string) { fmt.Fprint(c.OutOrStdout(), page) })
		return c
	}
	return []*cobra.Command{
		topic("applications", "How to test the services of any compose project, with or without a load", harness.ApplicationManual),
		topic("client", "How to write a client program, in any language", harness.ClientManual),
	}
}

// printHelp prints the help text of a command, wrapped at humanize.LineMax. Without `sections`, all flags are in one.
func printHelp(c *cobra.Command, sections ...launch.Section) {
	out := c.OutOrStdout()
	fmt.Fprintf(out, "%s\n\n", rewrap(strings.TrimSpace(cmp.Or(c.Long, c.Short))))
	if c.HasAvailableSubCommands() {
		fmt.Fprintf(out, "Usage:\n  %s COMMAND\n", c.CommandPath())
	} else {
		fmt.Fprintf(out, "Usage:\n  %s\n", c.UseLine())
	}
	if c.Example != "" {
		fmt.Fprintf(out, "\nExamples:\n%s\n", c.Example)
	}
	if !c.HasParent() {
		printGroups(out, c)
	} else if c.HasAvailableSubCommands() {
		printCommands(out, "Commands", c, commandNames(c))
	}
	if sections == nil {
		sections = []launch.Section{{Title: "Flags", Flags: c.Flags()}}
	}
	for _, s := range sections {
		if s.Flags.HasAvailableFlags() {
			fmt.Fprintf(out, "\n%s:\n%s", s.Title, s.Flags.FlagUsagesWrapped(humanize.LineMax))
		}
	}
	if !c.HasParent() {
		fmt.Fprintln(out, "\nraftlab help COMMAND explains a command. raftlab help client explains how to write a client program.")
		if page := installedManual(); page != "" {
			fmt.Fprintln(out, "The manual begins in "+page)
		}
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
		others := "raftlab help lists the commands and topics"
		if page := installedManual(); page != "" {
			others += ", and the manual begins in " + page
		}
		return usage("there is no help on %q; %s", args[0], suggest.Hint(args[0], append(commandNames(root), "applications", "client"), others))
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
	text = prose.ReplaceAllStringFunc(text, func(lines string) string { return hanging("", strings.Join(strings.Fields(lines), " ")) })
	return tableRow.ReplaceAllStringFunc(text, func(row string) string {
		columns := tableRow.FindStringSubmatch(row)
		return hanging(columns[1], columns[2])
	})
}

// hanging returns the label, and the text wrapped to the right of it.
func hanging(label, text string) string {
	const narrowest = 30
	return label + strings.Join(humanize.Wrap(text, max(narrowest, humanize.LineMax-len(label))), "\n"+strings.Repeat(" ", len(label)))
}

func printGroups(out io.Writer, root *cobra.Command) {
	tools := commandNames(root)
	for _, g := range commandGroups {
		tools = slices.DeleteFunc(tools, func(name string) bool { return slices.Contains(strings.Fields(g.names), name) })
	}
	for _, g := range commandGroups {
		names := strings.Fields(g.names)
		if g.title == toolsTitle {
			names = tools
		}
		printCommands(out, g.title, root, names)
	}
}

func printCommands(out io.Writer, title string, parent *cobra.Command, names []string) {
	fmt.Fprintf(out, "\n%s:\n", title)
	for _, name := range names {
		for _, c := range parent.Commands() {
			if c.Name() == name {
				fmt.Fprintln(out, hanging(fmt.Sprintf("  %-13s", name), c.Short))
			}
		}
	}
}
