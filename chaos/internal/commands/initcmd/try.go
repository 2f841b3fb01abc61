package initcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"raftlab/chaos"
	"raftlab/chaos/internal/commands/cli"
	"raftlab/chaos/internal/commands/execute"
	"raftlab/chaos/internal/commands/exit"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/launch"
	"raftlab/chaos/internal/launch/survey"
	"raftlab/harness/cluster/docker"
	"raftlab/internal/host/ownname"
	"raftlab/internal/virtual/overlay"
)

// correctionsMax limits how often init corrects x-raftlab and starts the project again. The nodes, the port, the requests and the replies
// need one correction each.
const correctionsMax = 5

// tryFolder checks the section against the running project, tests the client, and runs the scenario no-faults. `named` means that the
// user has given --nodes.
func tryFolder(stdout io.Writer, dir string, named bool) error {
	backend := ""
	withoutDocker := needsVirtualTime(dir)
	if withoutDocker {
		fmt.Fprintln(stdout, "found   no Docker; running the Go source in virtual time instead")
		backend = " --backend virtual"
	}

	calm := func() *launch.Flags {
		flags := launch.NewFlags()
		flags.Scenario = "no-faults"
		flags.System = dir
		if withoutDocker {
			_ = flags.Set.Set("backend", "virtual") // the flag takes any text
		}
		return flags
	}
	p, err := planAfterSchemaChange(stdout, dir, calm)
	if err != nil {
		return err
	}
	if p.Application() {
		return tryApplication(stdout, dir, p)
	}

	if p.Virtual() {
		fmt.Fprintln(stdout, "note    virtual time only advances while all nodes are idle; if this run takes minutes, lower clients and rate in x-raftlab")
	}

	ctx, stop := cli.Interruptible()
	defer stop()
	var leader inference
	result, err := execute.Run(ctx, stdout, p, withSurvey(p, named), withTrial(p), leader.watch)
	for corrections := 1; errors.Is(err, execute.ErrCorrected) && ctx.Err() == nil; corrections++ {
		if corrections > correctionsMax {
			return exit.Usage("init updated %s %d times, but the store's replies keep changing; check the lines it wrote", p.Folder().File(), correctionsMax)
		}
		_ = os.RemoveAll(result.Dir) // nothing was tested, and the next run removes containers that are left
		if p, err = calm().Plan(); err == nil {
			result, err = execute.Run(ctx, stdout, p, withTrial(p), leader.watch)
		}
	}
	if err != nil {
		return err
	}

	switch result.Verdict {
	case chaos.Pass:
		if p.Virtual() { // no survey has run, but the guesses have worked
			if err := survey.Unmark(p.Folder().File()); err != nil {
				return err
			}
		}
		if result.Observed.Inferred {
			flags := calm()
			flags.Seed = fmt.Sprint(p.Schedule.Seed)
			if err := leader.propose(ctx, stdout, flags); err != nil {
				return err
			}
		}
		if p.Described() {
			if err := tryMembership(ctx, stdout, p, calm()); err != nil {
				return err
			}
		}
		fmt.Fprintf(stdout, "next    %s run %s --system %s%s\n", ownname.Command(), firstFaults(p.Services), humanize.Quoted(dir), backend)
		fmt.Fprintf(stdout, "        %s%s --for 10m    # tries every applicable fault\n", huntCommand(dir), backend)
		fields := p.Folder().Flags
		if fields["go"] != "" && (fields["go-client"] != "" || p.Described()) && !p.Virtual() {
			fmt.Fprintf(stdout, "        %s --for 10m --backend virtual    # the same, in virtual time\n", huntCommand(dir))
		}
	case chaos.Fail:
		fmt.Fprintf(stdout, "check   the violation occurred without a fault. Do %s really replicate the same data? "+
			"If not, fix nodes in x-raftlab. Does the client read from replicas that can lag?\n", p.Services)
		fmt.Fprintf(stdout, "next    %s%s --for 10m    # if x-raftlab and the client are correct, this investigates the bug\n",
			huntCommand(dir), backend)
	}
	return exit.Code(result.ExitCode)
}

// huntCommand returns the command for a hunt in a project. Only a directory can be its argument.
func huntCommand(project string) string {
	if info, err := os.Stat(project); err == nil && info.IsDir() {
		return cli.Typed([]string{"hunt", project})
	}
	return cli.Typed([]string{"hunt", "--system", project})
}

// needsVirtualTime reports whether the section names Go source and no backend, and there is no Docker.
func needsVirtualTime(dir string) bool {
	f, err := launch.OpenFolder(dir)
	if err != nil || f.Flags["go"] == "" || f.Flags["backend"] != "" { // the run reports a wrong section
		return false
	}
	return overlay.Supported() == nil && docker.Available(context.Background()) != nil
}

// firstFaults returns the scenario to run after the one without faults.
func firstFaults(services string) string {
	if !strings.ContainsAny(services, ",*") { // a single node has nobody to be isolated from
		return "kill-all"
	}
	return "partition-leader"
}
