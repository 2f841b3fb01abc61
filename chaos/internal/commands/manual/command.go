package manual

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"raftlab/chaos/internal/commands/cli"
	"raftlab/chaos/internal/commands/exit"
	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/launch"
	"raftlab/harness/cluster/compose"
	"raftlab/harness/cluster/docker"
	"raftlab/internal/compose/composefile"
)

// Command returns `raftlab fault`.
func Command(stdout io.Writer) *cobra.Command {
	var project, out, tokenFile string
	c := &cobra.Command{
		Use:   "fault FAULT TARGET [FROM] [NAME=VALUE...] | add | remove [NODE] | heal | status",
		Short: "Inject faults by hand into a running compose cluster",
		Long: `Finds the nodes of a running compose project (such as the one from make up) and injects a fault that lasts until you heal it:

  partition n1 n2,n3              drop all packets between n1 and n2, n3; partition n1 isolates n1 from the rest of the project
  kill leader                     kill the process with SIGKILL; heal restarts it
  pause n2,n3                     pause the processes; heal resumes them
  delay db1 'etcd*' port=2379     delay packets on this port between db1 and the services etcd1, etcd2, ...
  reset db1 from=clients          reset connections from clients outside the project
  dns app name=db1 answer=late    delay DNS replies for db1
  add                             start an empty raftd node, such as lab1, and wait until it's a voter
  remove lab1                     remove a member that add created; your own nodes keep their membership and data
  heal                            heal the faults of this command and of killed runs, and report their effects
  status                          show the nodes, the active faults and their effects so far

Fault types: ` + strings.Join(Verbs(), ", ") + `. raftlab list FAULT shows a type's parameters.

A target can also be a non-node service, such as coordinator or etcd*. Active faults are recorded in runs/by-hand, and raftlab clean also
heals them.`,
		Example: `  raftlab fault partition leader
  raftlab fault partition db1 'etcd*' --project mydb
  raftlab fault heal`,
		Args:              checkFaultArgs,
		ValidArgsFunction: cli.Choices(append(Verbs(), "add", "remove", "heal", "status")...),
		RunE: func(_ *cobra.Command, args []string) error {
			if args[0] == "heal" {
				remains, err := healKilledRuns(stdout, project)
				if err != nil || !remains {
					return err
				}
			}

			p, err := Open(context.Background(), stdout, project, out, launch.NodeImage) // may compile the agent
			if err != nil {
				return err
			}
			defer p.Close()
			if tokenFile != "" {
				token, err := launch.TokenIn(tokenFile)
				if err != nil {
					return err
				}
				p.UseToken(token)
			}

			ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
			defer cancel()
			switch args[0] {
			case "heal":
				err = p.Heal(ctx)
				if err == nil {
					err = p.checkRunning(ctx)
				}
			case "status":
				err = p.Status(ctx)
			case "add":
				err = p.Add(ctx)
			case "remove":
				err = p.Remove(ctx, composefile.Names(strings.Join(args[1:], ","))...)
			default:
				err = p.Inject(ctx, args[0], args[1:])
			}
			if errors.Is(err, fault.ErrTarget) {
				return exit.Usage("%w", err)
			}
			return err
		},
	}

	c.Flags().StringVar(&project, "project", "",
		"compose project (default: the project that runs raftd, if there is only one)")
	c.Flags().StringVar(&out, "out", "runs", "parent directory of the runs")
	c.Flags().StringVar(&tokenFile, "token-file", "",
		"file containing the raftd auth token (default: $RAFTLAB_TOKEN)")
	return c
}

// healKilledRuns heals what killed runs have left in a project. It precedes Open, because it may remove members. If the project is the
// private copy of such a run, nothing remains of it.
func healKilledRuns(stdout io.Writer, project string) (remains bool, _ error) {
	ctx, cancel := context.WithTimeout(context.Background(), launch.RemovalTimeout)
	defer cancel()

	cluster, err := compose.Attach(ctx, project, launch.NodeImage)
	if err != nil {
		return false, err
	}
	project = cluster.Project()
	cluster.Detach()

	remains = true
	runs, err := docker.SweepProject(ctx, project)
	for _, run := range runs {
		if project == docker.ProjectName(run) {
			fmt.Fprintf(stdout, "removed %s, the private copy of the killed run %s\n", project, run)
			remains = false
		} else {
			fmt.Fprintf(stdout, "healed the faults of the killed run %s\n", run)
		}
	}
	return remains, err
}

func checkFaultArgs(_ *cobra.Command, args []string) error {
	others := strings.Join(Verbs()[3:], ", ")
	words := slices.DeleteFunc(slices.Clone(args), func(word string) bool { return strings.Contains(word, "=") })
	switch {
	case len(args) == 0:
		return exit.Usage("fault needs one of partition, kill, pause, add, remove, heal, status, %s", others)
	case args[0] == "add" && len(args) > 1:
		return exit.Usage("fault add takes no arguments; the lab names the new node itself")
	case args[0] == "add" || args[0] == "remove":
		return nil
	case args[0] == "heal" || args[0] == "status":
		if len(args) > 1 {
			return exit.Usage("fault %s takes no nodes", args[0])
		}
		return nil
	case !slices.Contains(Verbs(), args[0]) && args[0] != string(fault.Crash):
		return exit.Usage("fault %q is not known; use partition, kill, pause, add, remove, heal or status, or one of %s", args[0], others)
	case len(words) == 1 || len(words)-1 > TargetsMax(args[0]):
		return exit.Usage("fault %s needs a target, such as leader or n1,n2, and takes at most %d, not %d",
			args[0], TargetsMax(args[0]), len(words)-1)
	}

	if _, _, err := Parse(args[0], args[1:]); err != nil {
		return exit.Usage("%w", err)
	}
	return nil
}
