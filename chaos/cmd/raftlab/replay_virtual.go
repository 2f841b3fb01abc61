package main

import (
	"context"
	"fmt"
	"io"
	"maps"
	"path/filepath"
	"time"

	"raftlab/chaos"
	"raftlab/chaos/internal/generate/swarm"
	"raftlab/chaos/internal/hunt/failure"
	"raftlab/chaos/internal/launch"
	"raftlab/harness"
	"raftlab/internal/host/ownname"
)

// plannedFile contains the schedule with which a run began. In virtual time it repeats the run, while executed.txt, which names the
// targets, gives another.
const plannedFile = "planned.txt"

// vary applies the flags of replay that are for a run in virtual time.
func (f *former) vary(ordinary bool, args, env string) (err error) {
	s := &f.settings
	f.varied = args+env != ""
	if f.varied && !s.Virtual() {
		return usage("--node-args and --node-env need a run with --backend virtual, but this one used --backend %s", s.Backend)
	}
	s.AddToNodes(args, env)
	if ordinary {
		*s, err = s.Ordinary()
	}
	return err
}

// stop applies --stop-at. A run that is stopped has no verdict, so it cannot be compared with another system.
func (f *former) stop(at time.Duration, compared bool) error {
	switch {
	case at == 0:
	case !f.settings.Virtual():
		return usage("--stop-at needs a run with --backend virtual, and cannot be combined with --ordinary")
	case compared:
		return usage("--stop-at ends a run without a verdict, so it cannot be combined with --system, --binary or --image")
	default:
		f.stopAt = at
	}
	return nil
}

// again returns the plan that comes closest to the run.
func (f former) again(out string) (*launch.Plan, error) {
	file := chaos.ExecutedFile
	if f.settings.Virtual() {
		file = plannedFile
		if err := harness.ReplaceFile(f.dir, file, []byte(f.schedule.String())); err != nil {
			return nil, err
		}
	}
	return launch.Resolve(f.request(filepath.Join(f.dir, file), f.settings.Nodes, f.settings.Clients, out))
}

// replayVirtual repeats a run in virtual time. If it had failed, a changed program that passes must also pass the test of a fix, and
// an unchanged one can be tried with more seeds.
func (x *fixTest) replayVirtual(ctx context.Context, p *launch.Plan, moreSeeds bool) error {
	result, err := replayExactly(ctx, x.stdout, x.report, x.run, p)
	switch {
	case !x.run.testsFix() || result.Interrupted:
	case moreSeeds && result.Fingerprint == x.run.judged.Fingerprint:
		return x.storeRates(ctx, p)
	case (result.Verdict == chaos.Pass || swarm.Partly(result)) && !x.run.varied:
		return x.judge(ctx, p)
	}
	return err
}

// replayExactly repeats a run in virtual time once, and says whether it was the same.
func replayExactly(ctx context.Context, stdout, report io.Writer, f former, p *launch.Plan) (chaos.Result, error) {
	result, err := execute(ctx, report, p, withStepsOf(f.judged.Application))
	if result.Dir == "" {
		return result, err
	}
	fmt.Fprintf(stdout, "%s  %s   %s\n", result.Verdict, result.Reason, result.Dir)
	printRemarks(stdout, result.Remarks())

	symptoms := failure.Of(result)
	if f.testsFix() && len(symptoms) > 0 && !f.failure.Recurs(symptoms) {
		printOtherSymptom(stdout, symptoms[0].Identity(), f.failure[0].Identity())
	}
	printStory(stdout, result, symptoms)

	switch before := f.judged; {
	case result.Interrupted || result.Verdict == chaos.Environment:
	case result.Fingerprint == before.Fingerprint:
		fmt.Fprintf(stdout, "identical run, fingerprint %s\n", result.Fingerprint)
	case !f.varied && result.Digest == before.Digest && !maps.Equal(result.Tested, before.Tested):
		fmt.Fprintln(stdout, "the binary has changed, but the clients recorded the same history")
	case result.Tested["sha256"] != before.Tested["sha256"] || result.Tested["sha256_client"] != before.Tested["sha256_client"]:
		fmt.Fprintln(stdout, "the run differs because the binary has changed")
	case f.varied && result.Digest == before.Digest:
		fmt.Fprintln(stdout, "the clients recorded the same history, "+
			"but the added arguments or environment variables changed what the nodes did")
	case f.varied:
		fmt.Fprintln(stdout, "the run differs because of the added arguments, environment variables or limits; "+
			"if the failure is gone, search for it again with "+ownname.Command()+" hunt and these flags")
	case result.Versions["raftlab"] != before.Versions["raftlab"]:
		fmt.Fprintln(stdout, "the run differs, and another version of raftlab recorded the original")
	default:
		fmt.Fprintln(stdout, "the run differs although the binary is the same; "+
			ownname.Command()+" run reports where a failing seed first diverges")
	}
	return result, exit{code: result.ExitCode}
}
