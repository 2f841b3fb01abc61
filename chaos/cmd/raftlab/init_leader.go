package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"raftlab/chaos"
	"raftlab/chaos/fault"
	"raftlab/chaos/internal/inferred"
	"raftlab/chaos/internal/launch"
	"raftlab/chaos/internal/launch/survey"
	"raftlab/harness"
	"raftlab/linearizability"
)

// inference is what init learns about a store without a status.
type inference struct {
	pattern string // empty unless the logs show the leader
	adopted bool   // the nodes are those of the user's running project
}

// watch changes a test so that it fills in the inference.
func (i *inference) watch(t *chaos.Test) error {
	if finder, infers := t.System.(inferred.Finder); infers {
		finder.FoundInLogs = func(c harness.Cluster, pattern string) {
			adopter, adopts := c.(harness.Adopter)
			*i = inference{pattern: pattern, adopted: adopts && !adopter.Started()}
		}
		t.System = finder
	}
	return nil
}

// propose isolates the node that leads according to the pattern. If the pattern shows the failover, it becomes the field leader-log.
func (i inference) propose(ctx context.Context, stdout io.Writer, flags *launch.Flags) error {
	if i.adopted {
		fmt.Fprintln(stdout, "unsure  init injects no fault into your running project; stop it, and run init again to check leader-log")
		return nil
	}

	flags.Scenario = ""
	flags.Reused = true
	if err := errors.Join(flags.Set.Set("faults", "partition leader"), flags.Set.Set("for", "10s")); err != nil {
		return err
	}
	p, err := flags.Plan()
	if err != nil {
		return err
	}

	fmt.Fprintf(stdout, "check   init isolates the leader, to see whether '%s' shows its successor in the logs\n", i.pattern)
	result, err := execute(ctx, io.Discard, p)
	if err != nil || ctx.Err() != nil {
		return errors.Join(err, context.Cause(ctx))
	}
	history, err := harness.ReadHistory(result.Dir)
	if err != nil {
		return err
	}
	if result.Verdict == chaos.Fail {
		fmt.Fprintf(stdout, "note    this run has also shown a violation, which a hunt will explain: see %s\n", result.Dir)
	}

	successor, err := shownFailover(result.Faults, result.Observed.Elections, history.Operations)
	if err != nil {
		return exit{chaos.ExitUnknown, fmt.Errorf("the pattern '%s' has shown no failover: %w; see %s/nodes/*/log, and write the line "+
			"of a new leader into the field leader-log, or %s", i.pattern, err, result.Dir, inferred.Off)}
	}
	fmt.Fprintf(stdout, "        it does: %s took over in term %d, and writes succeeded again\n", successor.Node, successor.Term)
	if p.LeaderLog != "" {
		return nil
	}

	field := "leader-log: '" + i.pattern + "'"
	if err := survey.AddField(p.Folder().File(), field); err != nil {
		fmt.Fprintf(stdout, "add     %s to x-raftlab; init cannot do this: %v\n", field, err)
		return nil
	}
	fmt.Fprintf(stdout, "changed %s\n", field)
	return nil
}

// shownFailover returns the first election during the first fault, if the writes of the clients confirm it.
func shownFailover(faults []fault.Record, elections []harness.Election, ops []linearizability.Operation) (harness.Election, error) {
	if len(faults) == 0 || faults[0].Leader == "" {
		return harness.Election{}, errors.New("no leader was isolated")
	}
	f := faults[0]

	first := slices.IndexFunc(elections, func(e harness.Election) bool { return f.From < e.At && e.At < f.To && e.Node != f.Leader })
	if first < 0 {
		return harness.Election{}, fmt.Errorf("no other node logged such a line while %s was isolated", f.Leader)
	}
	successor := elections[first]

	confirms := func(op linearizability.Operation) bool {
		return op.Outcome == linearizability.OK && op.Kind != linearizability.Get && successor.At < op.Call && op.Return < f.To
	}
	if !slices.ContainsFunc(ops, confirms) {
		return successor, fmt.Errorf("%s logged such a line, but no write succeeded", successor.Node)
	}
	return successor, nil
}
