package help

import (
	"fmt"

	"github.com/spf13/cobra"

	"raftlab/chaos/internal/commands/console"
	"raftlab/chaos/internal/commands/exit"
	"raftlab/harness"
	"raftlab/internal/history/advice"
	"raftlab/internal/host/ownname"
	"raftlab/internal/text/suggest"
	"raftlab/linearizability/judge"
)

// topics are `raftlab help client` and the like. Cobra treats a command that cannot run as a topic.
func topics() []*cobra.Command {
	topic := func(name, about string, text func() string, aliases ...string) *cobra.Command {
		c := &cobra.Command{Use: name, Short: about, Aliases: aliases}
		c.SetHelpFunc(func(c *cobra.Command, _ []string) { fmt.Fprint(c.OutOrStdout(), text()) })
		return c
	}
	page := func(markdown string) func() string {
		return func() string { return console.PlainText(markdown) }
	}

	return []*cobra.Command{
		topic("applications", "Testing any compose project, with or without a load", page(harness.ApplicationManual)),
		topic("client", "Describing an HTTP or gRPC API, or writing a client", page(harness.ClientManual)),
		topic("histories", "Models and --map rules for checking a history", historiesHelp, "history", "models"),
		topic("schedule", "Writing a fault schedule", page(harness.ScheduleManual), "schedules"),
	}
}

// historiesHelp is the text of `raftlab help histories`.
func historiesHelp() string {
	return console.Rewrap(`MODELS

The model, and with it the checks, is inferred from a history's operations and results. --model selects another one:
` + judge.Models() + `
FIELD MAPPING

The first lines of output show how each field and word in a file was interpreted. To correct them, pass --map rules of the same form:
  FIELD=MEANING        bucket=key, or Output.Term=ignore
  FIELD:WORD=MEANING   status:stored=ok, or op:3=cas
  OPERATION/...        put/output=previous, for one kind of operation
  TEXT=skip            skips lines that contain TEXT and aren't operations, such as test notes

In a file with one record per operation, a field can mean:
` + advice.Fields.String() + `

A word in its status, error or output can mean:
` + advice.Outcomes.String() + `

An operation name can mean:
` + advice.Functions.String() + `

In a file with separate call and completion events, a field can mean:
` + advice.EventFields.String() + `

A word in an event's status can mean:
` + advice.Types.String() + "\n")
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
		known := append(CommandNames(root), "applications", "client", "histories", "schedule")
		return exit.Usage("unknown help topic %q; %s", args[0], suggest.Hint(args[0], known, others))
	}
}
