package help

import (
	"fmt"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"raftlab/chaos/internal/commands/console"
)

// screenColumns is the width of a short help.
const screenColumns = 80

// shortHelp is what --help prints for a command whose whole help does not fit on one screen. The other commands and flags are not hidden
// from cobra, so --help-all, the completion and the man pages have them.
type shortHelp struct {
	about    string
	commands []string
	flags    []shortFlag
	after    string // follows the flags
}

// shortFlag describes a flag in one line. As in pflag, a word in back quotes names the value, and the default is appended.
type shortFlag struct{ name, usage string }

// shortHelps has the path of a command as its key.
var shortHelps = map[string]shortHelp{
	"raftlab": {
		about:    rootAbout,
		commands: []string{"hunt", "init", "run", "list", "doctor", "report", "check", "replay", "clean", "fault"},
	},

	"raftlab hunt": {
		about: `Runs the compose project in FOLDER (default: raftd) through a list of faults or Raft scenarios, and shrinks each failure.
summary.md reports the findings and the coverage. Exits with 1 if there is a finding.`,
		flags: []shortFlag{
			{"for", "how long to hunt"},
			{"cpu", "CPU `time` budget (virtual backend only)"},
			{"until", "stop after this `phase`: first-pass or list"},
			{"until-fail", "stop at the first confirmed finding"},
			{"known", "`file` of accepted findings"},
			{"faults", "inject only these `types`, such as kill,pause"},
			{"not-promised", "skip these fault `types` or guarantees"},
			{"compose", "compose `file` instead of FOLDER (repeatable)"},
			{"profile", "`name` of a compose profile to enable"},
			{"backend", "where the nodes run"},
			{"seed", "first `seed` (default: random)"},
			{"parallel", "concurrent runs (default: based on CPU count)"},
			{"out", "output `directory`"},
			{"dry-run", "print the test cases without running them"},
			{"node-env", "environment `variables` (virtual backend only)"},
			{"outside", "`services` of an application that are mocks"},
			{"probe", "health check `paths`, such as api=/health"},
			{"promised", "`faults` that a cluster must stay available under"},
			{"nodes", "`services` that form the cluster, such as db*"},
			{"client", "client `program` for a cluster"},
		},
	},

	"raftlab check": {
		about: `HISTORY is a run directory, a Jepsen store directory, an etcd robustness report, an EDN, JSON or CSV file, or - for standard input.`,
		flags: []shortFlag{
			{"model", "consistency `model` (default: inferred)"},
			{"level", "isolation `level` required of transactions"},
			{"initial", "initial `value` of each key"},
			{"map", "field mapping `rules`, such as bucket=key"},
			{"assume", "`rule` for ambiguous input, such as time-order"},
			{"ignore", "no-op `operations` to skip, such as refresh"},
			{"memory", "memory limit, a `size` such as 4GiB"},
			{"timeout", "`time` limit for the search"},
			{"json", "print the result as JSON"},
		},
		after: "raftlab help histories lists the models and the --map rules.\n",
	},

	"raftlab run": {
		about: `Starts the compose project in FOLDER (default: raftd), injects a scenario's faults and prints a verdict. See raftlab list for scenarios and faults.`,
		flags: []shortFlag{
			{"system", "project `directory` or name"},
			{"compose", "compose `file` to test (repeatable)"},
			{"profile", "`name` of a compose profile to enable"},
			{"faults", "random `faults` to inject instead of a scenario"},
			{"for", "length of a random-fault run"},
			{"schedule", "schedule `file`, or a directory of schedules"},
			{"backend", "where the nodes run"},
			{"seed", "`seed` that selects the faults (default: random)"},
			{"count", "runs per scenario"},
			{"parallel", "concurrent runs"},
			{"until-fail", "stop after the first failed run"},
			{"probe", "health check `paths`, such as api=/health"},
			{"start-within", "startup timeout for ports and jobs (default 2m)"},
			{"out", "output `directory`"},
			{"dry-run", "print the schedule without running it"},
			{"nodes", "cluster size, or its `services`"},
			{"client", "client `program` for a cluster"},
			{"workload", "workload for a cluster"},
		},
		after: `A sample --schedule file (see raftlab help schedule):
  seed 1
  at 1s partition leader for 3s
  when leader +200ms kill follower for 1s
  end 6s

`,
	},
}

func (h shortHelp) print(c *cobra.Command) {
	out := c.OutOrStdout()
	printHead(c, console.Hanging("", h.about, screenColumns))

	if !c.HasParent() {
		printGroups(c, h.commands, screenColumns)
		fmt.Fprintf(out, "\n%s --help-all lists all commands.\n", typedPath(c))
		printFurtherHelp(out)
		return
	}

	shown := pflag.NewFlagSet(c.Name(), pflag.ContinueOnError)
	shown.SortFlags = false
	for _, short := range h.flags {
		flag := *c.Flags().Lookup(short.name)
		flag.Usage = short.usage
		shown.AddFlag(&flag)
	}
	fmt.Fprintf(out, "\nFlags:\n%s\n%s%s --help-all lists all flags.\n", flagUsages(shown, 0), h.after, typedPath(c))
}
