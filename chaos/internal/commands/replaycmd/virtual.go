package replaycmd

import (
	"context"
	"fmt"
	"io"
	"maps"

	"raftlab/chaos"
	"raftlab/chaos/internal/commands/console"
	"raftlab/chaos/internal/commands/execute"
	"raftlab/chaos/internal/commands/exit"
	"raftlab/chaos/internal/commands/saved"
	"raftlab/chaos/internal/generate/swarm"
	"raftlab/chaos/internal/hunt/failure"
	"raftlab/chaos/internal/launch"
	"raftlab/internal/host/ownname"
)

// replayVirtual repeats a run in virtual time with its original seed. For a failed cluster run, one of two steps may follow:
//
//   - If the replay is identical and moreSeeds is set, it measures how often other seeds fail.
//   - If the system now passes, that may be luck, so it tests the fix with more seeds. It skips this for a varied replay.
func (x *fixTest) replayVirtual(ctx context.Context, p *launch.Plan, moreSeeds bool) error {
	result, err := replayExactly(ctx, x.stdout, x.report, x.run, p)
	switch {
	case !testsFix(x.run) || result.Interrupted:
	case moreSeeds && result.Fingerprint == x.run.Result.Fingerprint:
		return x.storeRates(ctx, p)
	case (result.Verdict == chaos.Pass || swarm.Partly(result)) && !x.run.Varied:
		return x.judge(ctx, p)
	}
	return err
}

// replayExactly repeats a run in virtual time once, prints its verdict, and says whether it matched the original, or else why it may
// differ.
func replayExactly(ctx context.Context, stdout, report io.Writer, f saved.Run, p *launch.Plan) (chaos.Result, error) {
	result, err := execute.Run(ctx, report, p, withStepsOf(f.Result.Application))
	if result.Dir == "" {
		return result, err
	}
	fmt.Fprintf(stdout, "%s  %s   %s\n", result.Verdict, result.Reason, result.Dir)
	console.PrintRemarks(stdout, result.Remarks())

	symptoms := failure.Of(result)
	if testsFix(f) && len(symptoms) > 0 && !f.Failure.Recurs(symptoms) {
		console.PrintOtherSymptom(stdout, symptoms[0].Identity(), f.Failure[0].Identity())
	}
	console.PrintStory(stdout, result, symptoms)

	switch before := f.Result; {
	case result.Interrupted || result.Verdict == chaos.Environment:
	case result.Fingerprint == before.Fingerprint:
		fmt.Fprintf(stdout, "identical run, fingerprint %s\n", result.Fingerprint)
	case !f.Varied && result.Digest == before.Digest && !maps.Equal(result.Tested, before.Tested):
		fmt.Fprintln(stdout, "the binary has changed, but the clients recorded the same history")
	case result.Tested["sha256"] != before.Tested["sha256"] || result.Tested["sha256_client"] != before.Tested["sha256_client"]:
		fmt.Fprintln(stdout, "the run differs because the binary has changed")
	case f.Varied && result.Digest == before.Digest:
		fmt.Fprintln(stdout, "the clients recorded the same history, "+
			"but the added arguments or environment variables changed what the nodes did")
	case f.Varied:
		fmt.Fprintln(stdout, "the run differs because of the added arguments, environment variables or limits; "+
			"if the failure is gone, search for it again with "+ownname.Command()+" hunt and these flags")
	case result.Versions["raftlab"] != before.Versions["raftlab"]:
		fmt.Fprintln(stdout, "the run differs, and another version of raftlab recorded the original")
	default:
		fmt.Fprintln(stdout, "the run differs although the binary is the same; "+
			ownname.Command()+" run reports where a failing seed first diverges")
	}
	return result, exit.Code(result.ExitCode)
}
