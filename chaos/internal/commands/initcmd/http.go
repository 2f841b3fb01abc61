package initcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"raftlab/chaos"
	"raftlab/chaos/internal/commands/execute"
	"raftlab/chaos/internal/commands/exit"
	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/fault/operator"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/launch"
	"raftlab/chaos/internal/record"
	"raftlab/harness"
	"raftlab/harness/systems/httpkv"
	"raftlab/harness/systems/program"
	"raftlab/internal/compose/folder"
	"raftlab/internal/harness/control"
	"raftlab/internal/sets"
)

// This file tries the requests in the field http or grpc of x-raftlab.

// tryRequests sends the requests of the field http or grpc to the store, and checks its replies. It may complete that field in the compose
// file. It takes the place of trial.test for a store without a client program.
func (t trial) tryRequests(ctx context.Context, c harness.Cluster) error {
	notes, err := t.store.Try(ctx, c)
	lacking, isIncomplete := errors.AsType[*httpkv.Incomplete](err)
	switch {
	case isIncomplete:
		return completeDescription(t.file, lacking, t.say)
	case errors.Is(err, httpkv.ErrNotServed):
		return program.NotReady{Answer: err.Error(), Cause: fmt.Errorf("either the system didn't start "+
			"(see nodes/*/log in the run directory), or the %s description doesn't match it: %w", t.field, err)}
	case err != nil && ctx.Err() == nil:
		return misfit{err}
	case err != nil:
		return err
	}

	t.say(t.field + "    the store's replies match the description in x-raftlab")
	for _, note := range notes {
		t.say("note    " + note)
	}
	return nil
}

// completeDescription writes the lines that the replies of the store have settled, and then returns execute.ErrCorrected.
func completeDescription(file string, lacking *httpkv.Incomplete, say func(string)) error {
	for _, line := range lacking.Lines {
		if err := folder.SetHTTPField(file, line.Field, line.String()); err != nil {
			return misfit{fmt.Errorf("%w · init couldn't edit the file: %v", lacking, err)}
		}
		say("wrote   " + line.String())
	}
	for _, note := range lacking.Notes {
		say("note    " + note)
	}
	return execute.ErrCorrected
}

// misfit is the error for a store whose replies don't match its description. It counts as control.ErrOption, without that error's text.
type misfit struct{ error }

func (misfit) Is(target error) bool { return target == control.ErrOption }

// tryMembership sends the requests add and remove in a run of their own, because they change the cluster.
func tryMembership(ctx context.Context, stdout io.Writer, calm *launch.Plan, flags *launch.Flags) error {
	api := calm.Folder().HTTP
	change := calm.MemberChange()
	if api.Text("add") == "" {
		return nil
	}
	if change == "" {
		fmt.Fprintln(stdout, "note    the add request is not covered: it needs a spare node (a service with the raftlab-spare profile)")
		return nil
	}

	fmt.Fprintf(stdout, "check   trying one membership change (%s)\n", change)
	_, result, err := injectOnce(ctx, flags, fmt.Sprintf("at 1s %s for 1s\nend 3s\n", change))
	if err != nil {
		return err
	}
	if result.Verdict == chaos.Fail {
		fmt.Fprintf(stdout, "note    this run found a violation (see %s); a hunt will investigate it\n", result.Dir)
		return nil
	}
	if result.Faults[0].Evidence.Outcome == fault.Verified {
		fmt.Fprintln(stdout, "        the membership change succeeded")
		return nil
	}

	record, err := record.ReadMeasurements(result.Dir)
	if err != nil {
		return err
	}
	name, answer := unconfirmedChange(record.Commands.Commands)
	return exit.With(verdict.ExitUsage, fmt.Errorf("%s: %s: the membership did not change as requested · %s · see %s",
		api.Fields[name].Place, name, cmp.Or(answer, result.Reason), result.Dir))

}

// unconfirmedChange returns the first request that no node has confirmed, with the answer of each node. If all were confirmed, the request
// member has not shown their effect.
func unconfirmedChange(sent []operator.Command) (name, answers string) {
	for _, c := range sent {
		isConfirmed := slices.ContainsFunc(sent, func(other operator.Command) bool { return other.Name == c.Name && other.Acknowledged() })
		if isConfirmed {
			continue
		}

		var errs []string
		for _, other := range sent {
			if other.Name == c.Name {
				errs = sets.Union(errs, []string{fmt.Sprintf("request to %s: %s", other.At, other.Error)})
			}
		}
		return string(c.Name), strings.Join(errs[:min(len(errs), 3)], " · ")
	}
	return string(harness.MemberTask), ""
}
