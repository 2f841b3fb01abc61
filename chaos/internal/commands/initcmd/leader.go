package initcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"raftlab/chaos"
	"raftlab/chaos/internal/commands/execute"
	"raftlab/chaos/internal/commands/exit"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/launch"
	"raftlab/chaos/internal/launch/survey"
	"raftlab/chaos/internal/record/inferred"
	"raftlab/harness"
	"raftlab/internal/harness/control"
	"raftlab/internal/host/scratch"
)

// inference is what init learns about the leader of a store whose client reports no status. The lab infers that leader from the logs, or
// from which node accepts writes.
type inference struct {
	pattern *regexp.Regexp // nil unless the logs show the leader
	adopted bool           // the nodes are those of the user's running project
}

// watch changes a test so that it fills in the inference when it has found the leader.
func (i *inference) watch(t *chaos.Test) error {
	if finder, infers := t.System.(inferred.Finder); infers {
		finder.Found = func(c harness.Cluster, pattern *regexp.Regexp) {
			adopter, adopts := c.(control.Adopter)
			*i = inference{pattern: pattern, adopted: adopts && !adopter.Started()}
		}
		t.System = finder
	}
	return nil
}

// onePartition is the schedule that tests an inference. The run extends it if the store needs more time to serve clients again.
const onePartition = "at 1s partition leader for 5s\nend 7s\n"

// propose tests an inference by isolating the leader once. If another node takes over, it adds the fields leader-log and election to
// x-raftlab, so that later runs know the log line and the time of a failover.
func (i inference) propose(ctx context.Context, stdout io.Writer, flags *launch.Flags) error {
	if i.adopted {
		fmt.Fprintln(stdout, "note    init never injects faults into your running project; to measure a failover, remove project from x-raftlab and run init again")
		return nil
	}

	fmt.Fprintln(stdout, "check   isolating the leader once, to see whether the lab detects the new leader")
	p, result, err := injectOnce(ctx, flags, onePartition)
	if err != nil {
		return err
	}
	history, err := harness.ReadHistory(result.Dir)
	if err != nil {
		return err
	}
	if result.Verdict == chaos.Fail {
		fmt.Fprintf(stdout, "note    this run also found a violation (see %s); a hunt will investigate it\n", result.Dir)
	}

	failover, err := inferred.FailoverDuring(result.Faults[0], result.Observed.Elections, history.Operations)
	if errors.Is(err, inferred.ErrNoWrite) || err != nil && i.pattern == nil {
		fmt.Fprintf(stdout, "review  %v; if your store should fail over, declare how long that takes in x-raftlab, such as election: 1s\n", err)
		return nil
	}
	if err == nil && i.pattern != nil {
		err = i.requireLine(result.Dir, failover.Node)
	}
	if err != nil {
		return exit.With(verdict.ExitUnknown, fmt.Errorf("the pattern '%s' detected no failover: %w; see %s/nodes/*/log, and set leader-log "+
			"to the line that a new leader logs, or to %s", i.pattern, err, result.Dir, inferred.Off))

	}
	fmt.Fprintf(stdout, "        it does: %s took over, and writes succeeded again after %v\n", failover.Node, humanize.Duration(failover.Took))

	if i.pattern != nil && p.LeaderLog == "" {
		addField(stdout, p.Folder().File(), "leader-log: '"+i.pattern.String()+"'")
	}
	if p.Pace.Election == 0 {
		// Election timeouts are random, usually up to twice the shortest (paper, §5.2), and this may have been a short one.
		election := (2 * failover.Took).Truncate(time.Second) + time.Second
		addField(stdout, p.Folder().File(), "election: "+election.String())
	}
	return nil
}

// injectOnce runs a schedule with one fault, and returns an error if the run ended before it. It changes `flags` to select that schedule.
func injectOnce(ctx context.Context, flags *launch.Flags, schedule string) (p *launch.Plan, result chaos.Result, err error) {
	temp, err := scratch.Make()
	if err != nil {
		return nil, result, err
	}
	defer temp.Close()

	file := filepath.Join(temp.Path(), "schedule.txt")
	if err := os.WriteFile(file, []byte(schedule), 0o600); err != nil {
		return nil, result, err
	}
	flags.Scenario = ""
	flags.Reused = true
	_ = flags.Set.Set("schedule", file) // the flag takes any text
	p, err = flags.Plan()
	if err != nil {
		return nil, result, err
	}

	result, err = execute.Run(ctx, io.Discard, p)
	if err == nil && len(result.Faults) == 0 {
		err = exit.With(verdict.ExitUnknown, fmt.Errorf("the run %s ended before its fault was injected: %s", result.Dir, result.Reason))
	}
	return p, result, errors.Join(err, context.Cause(ctx))
}

// requireLine returns an error if the new leader has not logged a line that matches the pattern.
func (i inference) requireLine(dir, successor string) error {
	log, err := harness.ReadFile(dir, filepath.Join("nodes", successor, "log"))
	if err == nil && !slices.ContainsFunc(strings.Split(string(log), "\n"), i.pattern.MatchString) {
		return fmt.Errorf("%s took over without logging a matching line", successor)
	}
	return err
}

func addField(stdout io.Writer, file, field string) {
	if err := survey.AddField(file, field); err != nil {
		fmt.Fprintf(stdout, "add     %s to x-raftlab; init couldn't edit the file: %v\n", field, err)
		return
	}
	fmt.Fprintf(stdout, "changed %s\n", field)
}
