package initcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"

	"raftlab/chaos"
	"raftlab/chaos/internal/commands/execute"
	"raftlab/chaos/internal/commands/exit"
	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/fault/operator"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/launch"
	"raftlab/chaos/internal/launch/survey"
	"raftlab/chaos/internal/record"
	"raftlab/harness"
	"raftlab/harness/systems/httpkv"
	"raftlab/harness/systems/program"
	"raftlab/internal/compose/folder"
	"raftlab/internal/harness/control"
	"raftlab/internal/sets"
	"raftlab/internal/sorted"
)

// This file tries the requests in the field http or grpc of x-raftlab.

// tryRequests sends the requests of the field http or grpc to the store, and checks its replies. It may complete that field in the compose
// file. It takes the place of trial.test for a store without a client program.
func (t trial) tryRequests(ctx context.Context, c harness.Cluster) error {
	notes, err := t.store.Try(ctx, c)
	lacking, isIncomplete := errors.AsType[*httpkv.Incomplete](err)
	wrongPort, isWrongPort := errors.AsType[*httpkv.WrongPort](err)
	switch {
	case isWrongPort:
		return t.correctPort(wrongPort)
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
		var err error
		done := "wrote   " + line.String()
		if len(line.Values) > 0 {
			err = folder.SetHTTPField(file, line.Field, line.String())
		} else {
			err = folder.DeleteHTTPField(file, line.Field)
			done = "deleted " + line.Field
		}

		if err != nil {
			return misfit{fmt.Errorf("%w · init couldn't edit the file: %v", lacking, err)}
		}
		say(done)
	}
	for _, note := range lacking.Notes {
		say("note    " + note)
	}
	return execute.ErrCorrected
}

// correctPort writes the field port and returns execute.ErrCorrected, unless the user has chosen the port.
func (t trial) correctPort(wrong *httpkv.WrongPort) error {
	text, err := os.ReadFile(t.file)
	if err != nil {
		return err
	}

	port := portField(wrong.Ports)
	switch {
	case survey.Marked(text):
		err = survey.Result{Port: port}.Correct(t.file)
	case !t.hasPort:
		err = survey.AddField(t.file, "port: "+port)
	default:
		return misfit{fmt.Errorf("%w · the requests work with this line in x-raftlab: port: %s", wrong, port)}
	}
	if err != nil {
		return misfit{fmt.Errorf("%w · init couldn't edit the file (%v), so add this to x-raftlab: port: %s", wrong, err, port)}
	}

	t.say(fmt.Sprintf("changed port: %s, because %v", port, wrong))
	return execute.ErrCorrected
}

// portField returns a value such as 9000, or n1=9001,n2=9002.
func portField(ports map[string]int) string {
	if different := slices.Compact(slices.Sorted(maps.Values(ports))); len(different) == 1 {
		return strconv.Itoa(different[0])
	}

	var pairs []string
	for node, port := range sorted.All(ports) {
		pairs = append(pairs, fmt.Sprintf("%s=%d", node, port))
	}
	return strings.Join(pairs, ",")
}

// planAfterSchemaChange returns the plan for the flags. It first removes the lines that name fields which the .proto files no longer have,
// so that the trial learns them again.
func planAfterSchemaChange(stdout io.Writer, dir string, flags func() *launch.Flags) (*launch.Plan, error) {
	for corrections := 0; ; corrections++ {
		p, err := flags().Plan()
		gone, isOutdated := errors.AsType[*httpkv.Incomplete](err)
		if !isOutdated || corrections == correctionsMax {
			return p, err
		}

		f, err := launch.OpenFolder(dir)
		if err != nil {
			return nil, err
		}
		err = completeDescription(f.File(), gone, func(line string) { fmt.Fprintln(stdout, line) })
		if !errors.Is(err, execute.ErrCorrected) {
			return nil, exit.Usage("%w", err)
		}
	}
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
