// Package campaign divides work into parts, and collects a short result of each. A part is a pod of a Kubernetes cluster, or for
// the simulator also a process on this machine.
package campaign

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"

	"golang.org/x/sync/errgroup"

	"raftlab/chaos"
	"raftlab/chaos/internal/child"
)

// Campaign describes all runs of a campaign. The number of a part determines its seeds, so another process can repeat the part.
type Campaign struct {
	Parts     int    // number of parts that are each a run or a hunt; zero: the campaign simulates clusters
	Runs      int    // number of simulated clusters
	First     uint64 // seed of the first run
	Parallel  int    // number of parts that run at the same time
	Image     string // image of the pods; empty: the parts are processes on this machine
	Lab       string // how the user starts raftlab, for example bin/raftlab; used to print the commands that repeat a run
	Progress  io.Writer
	UntilFail bool // with Image: end all pods as soon as one part has a failed run

	// Arguments returns the command-line arguments with which raftlab runs one part, and writes its Result to the file `result`. If
	// `only` is nil, `part` is the number of the part. Otherwise `part` is an index in `only`, which is a list of part numbers.
	Arguments func(only []int, part, result string) []string
}

// simulatedMax is the largest number of simulated clusters in a part. A part of this size takes a few minutes, so little work is lost
// if its pod is interrupted.
const simulatedMax = 10_000

// partSize returns the number of simulated clusters in each part. The last part may be smaller.
func (c *Campaign) partSize() int {
	return min(simulatedMax, max(1, c.Runs/(8*c.Parallel)))
}

func (c *Campaign) parts() int {
	if c.Parts > 0 {
		return c.Parts
	}
	return (c.Runs + c.partSize() - 1) / c.partSize()
}

// Run simulates all clusters, prints the results, and returns the worst verdict. If a part has no result, Run does not return PASS.
func (c *Campaign) Run(ctx context.Context, stdout io.Writer) chaos.Verdict {
	return c.runParts(ctx).report(stdout)
}

// Results runs all parts, and returns the results in the order of the parts. If a part has no result, the error may say why.
func (c *Campaign) Results(ctx context.Context) (results []Result, err error) {
	t := c.runParts(ctx)
	for _, part := range slices.Sorted(maps.Keys(t.results)) {
		r := t.results[part]
		r.Part = part
		r.LostPods = t.lostPods(part)
		results = append(results, r)
	}
	if len(t.missing()) == 0 {
		return results, nil
	}
	return results, t.failed
}

func (c *Campaign) runParts(ctx context.Context) *totals {
	t := &totals{c: c, results: map[int]Result{}, pods: map[int][]string{}}
	if c.Image == "" {
		c.onThisMachine(ctx, t)
	} else if err := c.onKubernetes(ctx, t); err != nil {
		t.failed = errors.Join(err, t.failed)
	}
	return t
}

func (c *Campaign) onThisMachine(ctx context.Context, t *totals) {
	var running errgroup.Group
	running.SetLimit(c.Parallel)
	for part := 0; part < c.parts() && ctx.Err() == nil; part++ {
		running.Go(func() error {
			text, err := c.inProcess(ctx, part)
			t.add(part, text, err)
			return nil
		})
	}
	running.Wait()
}

func (c *Campaign) inProcess(ctx context.Context, part int) (string, error) {
	file, err := os.CreateTemp("", "raftlab-part-")
	if err != nil {
		return "", err
	}
	defer os.Remove(file.Name())
	defer file.Close()
	if last, err := child.Run(ctx, c.Arguments(nil, fmt.Sprint(part), file.Name())); err != nil {
		return "", fmt.Errorf("%w: %s", err, last)
	}
	text, err := io.ReadAll(file)
	return string(text), err
}
