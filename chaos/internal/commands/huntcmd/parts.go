package huntcmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os/exec"
	"slices"
	"strconv"
	"time"

	"raftlab/chaos"
	"raftlab/chaos/internal/commands/campaign"
	"raftlab/chaos/internal/commands/console"
	"raftlab/chaos/internal/commands/exit"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/hunt/summary"
	"raftlab/chaos/internal/launch"
	"raftlab/internal/host/scratch"
)

// A hunt on Kubernetes is a campaign whose parts are hunts. This file has both sides: inParts starts the pods, and runPart is one of them.

const (
	// partShortest is the time that a part gets even after the deadline. A pod that replaces a lost one then still has a result.
	partShortest = 45 * time.Second
	// partLatest is the time after the deadline at which a part counts as lost. Kubernetes never replaces a pod on a machine that does not
	// answer, because it waits until the pod has terminated (batch/v1, JobSpec.PodReplacementPolicy).
	partLatest = 5 * time.Minute
)

// inParts runs the hunt as a campaign.
func (h *options) inParts(ctx context.Context, stdout io.Writer, p *launch.Plan) (summary.Summary, error) {
	if p.Adopted() || p.Application() {
		return summary.Summary{}, exit.Usage("--kubernetes starts its own nodes in the hunt's pods, " +
			"so it cannot be used with a compose project or --selector")
	}

	h.Parallel = cmp.Or(h.Parallel, 4)
	if h.Runs > 0 {
		h.Parallel = min(h.Parallel, h.Runs)
	}

	waiting, cancel := context.WithDeadline(ctx, h.Deadline.Add(partLatest))
	defer cancel()
	began := time.Now()
	c := campaign.Campaign{Parts: h.Parallel, Parallel: h.Parallel, Image: h.image,
		Progress: stdout, UntilFail: h.UntilFail, Arguments: h.partArguments}
	results, err := c.Results(waiting)
	if ctx.Err() == nil && waiting.Err() != nil {
		err = fmt.Errorf("pods had not finished %v after the hunt ended; "+
			"check that the cluster has capacity for them and that its nodes are up", partLatest)
	}

	if len(results) == 0 {
		return summary.Summary{}, cmp.Or(err, ctx.Err())
	}
	if err != nil {
		fmt.Fprintf(stdout, "a part did not report back: %s\n", humanize.OneLine(err))
	}

	sum := summary.Summary{Seed: h.Seed, Took: time.Since(began), Interrupted: ctx.Err() != nil, Lost: h.Parallel - len(results)}
	sum.Regressions = h.Regressions
	var packed [][]byte
	for _, r := range results {
		packed = append(packed, r.Hunt)
		sum.LostPods += r.LostPods
	}
	return summary.Join(sum, packed, h.Dir, h.command)
}

// partArguments returns the command line of one pod. It implements campaign.Campaign.Arguments.
func (h *options) partArguments(only []int, part, result string) []string {
	words := []string{"hunt", "--seed", fmt.Sprint(h.Seed), "--part", part, "--result", result, "--until", fmt.Sprint(h.Deadline.Unix()),
		fmt.Sprintf("--until-fail=%t", h.UntilFail), "--parallel", fmt.Sprint(h.Parallel)}
	words = append(words, campaign.OnlyWords(only)...)
	if h.faults != "" {
		words = append(words, "--faults", h.faults)
	}
	if h.Runs > 0 {
		words = append(words, "--count", fmt.Sprint(h.Runs))
	}
	return slices.Concat(words, h.givenWords())
}

func (h *options) runPart(ctx context.Context) error {
	// For a part, --until is the Unix time at which it must end, even if Kubernetes has started its pod late or again.
	until, err := strconv.ParseInt(cmp.Or(h.until, "0"), 10, 64)
	if err != nil {
		return exit.Usage("--until %q is not a Unix time, which --part needs", h.until)
	}

	if h.Runs > 0 && h.Parallel > 0 { // --count is for the whole hunt, and --parallel is the number of its parts
		h.Runs = (h.Runs + h.Parallel - 1 - h.part.Number()) / h.Parallel
	}

	if r := &h.request; r.Mutant != "" && !r.Virtual() { // a pod has neither Go nor the source
		planted, err := exec.LookPath("raftd-" + r.Mutant)
		if err != nil {
			return exit.Usage("the image has no raftd with the bug %s; build it with make image-campaign MUTANT=%[1]s", r.Mutant)
		}
		r.Mutant = ""
		r.Binary = planted
	}

	p, err := launch.Resolve(h.request)
	if err != nil {
		return err
	}
	dir, err := scratch.Make()
	if err != nil {
		return err
	}
	defer dir.Close()

	h.Dir = dir.Path()
	h.Shard = summary.Shard{Number: h.part.Number() + 1, Count: h.Parallel}
	h.Deadline = time.Now().Add(max(partShortest, time.Until(time.Unix(until, 0))))
	h.Parallel = 2 // a pod sees all cores of its machine, but shares them with other pods
	hunted, err := h.here(ctx, console.Stderr, p)
	err = cmp.Or(ctx.Err(), err)
	if err != nil && hunted.Verdict != chaos.Fail { // Kubernetes then starts the part again, which would lose a finding
		return err
	}

	var r campaign.Result
	if hunted.Verdict == chaos.Fail {
		r.Failed = 1
	}
	if r.Hunt, err = hunted.Pack(campaign.HuntBytesMax); err != nil {
		return err
	}
	return r.Write(h.part.ResultFile)
}
