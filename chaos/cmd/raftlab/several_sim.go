package main

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"raftlab/chaos"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/launch"
	"raftlab/chaos/mutants"
	"raftlab/internal/host/outdir"
	"raftlab/internal/host/scratch"
)

// This file makes the simulator the last of several runs.

const (
	simulatorRow  = "simulator"
	simulatorHTML = "simulator.html" // the timeline of a failure, beside matrixHTML
	simulatorJSON = "simulator.json" // the simResult, for `raftlab check`
)

// simResult is what `raftlab sim --result` writes. It is a file, because a simulator with a planted bug is another process.
type simResult struct {
	Verdict chaos.Verdict
	Reason  string
	// The totals of all seeds.
	Seeds, Operations, Faults, PowerCuts int
	Traces                               uint64 `json:",omitempty"` // the sum of their trace hashes

	Repeat string // for a seed that has failed or hangs
	// Only a failure has these.
	Check, Title string
	Story        []string
}

func (r *simResult) write(path string) error {
	text, err := json.Marshal(r)
	if err != nil {
		return err
	}
	return os.WriteFile(path, text, 0o644)
}

func (r *simResult) read(path string) error {
	text, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	return json.Unmarshal(text, r)
}

// saveSimulated keeps the verdict of the simulator beside the runs, because it has no run directory.
func saveSimulated(out string, all []outcome) error {
	last := all[len(all)-1]
	if last.simulated == nil || last.Verdict == chaos.Nothing {
		return nil
	}
	r := *last.simulated
	r.Verdict = last.Verdict
	r.Reason = last.Reason
	return r.write(filepath.Join(out, simulatorJSON))
}

// savedSimulation reads the file of saveSimulated. It reports false for any other path.
func savedSimulation(path string) (r simResult, ok bool) {
	if filepath.Base(path) != simulatorJSON {
		return r, false
	}
	err := r.read(path)
	return r, err == nil && r.Verdict != ""
}

func (r *simResult) printStory(stdout io.Writer) {
	fmt.Fprint(stdout, "title   ", paragraph(r.Title)[len(indent):])
	fmt.Fprintln(stdout, "story   "+strings.Join(r.Story, "\n"+indent))
}

// checkSimulated returns an error if the simulator would test other code than one of the plans.
func checkSimulated(plans []*launch.Plan) error {
	for _, p := range plans {
		if p.Subject() != "raftd" || p.Adopted() || cmp.Or(p.Image, p.Binary, p.Go) != "" {
			return usage("--sim-seeds simulates the raftd that is compiled into raftlab, so it cannot test another system or build")
		}
	}
	return nil
}

// simulate returns the row of the simulator. It has the planted bug of the plan. Unless the user has given a seed, it always begins with
// the seed 0, so that one commit has one verdict.
func simulate(ctx context.Context, stdout io.Writer, p *launch.Plan, seeds int) outcome {
	o := notRun(simulatorRow, p)
	o.about = "raftd's Raft and storage on simulated disks, clocks and networks, without its HTTP server and its transport"
	o.simulated = &simResult{}
	if p.Seed == "" {
		o.Seed = 0
	}
	if ctx.Err() != nil {
		return o
	}

	fmt.Fprintf(stdout, "run     %s  seed=%d  %s, each with the next seed\n", simulatorRow, o.Seed, humanize.Count(seeds, "cluster"))
	fmt.Fprint(stdout, "about   ", paragraph(o.about)[len(indent):])

	r, err := judgeSeeds(ctx, p, o.Seed, seeds)
	switch {
	case err == nil:
		o.simulated = &r
		o.Verdict = r.Verdict
		o.Reason = r.Reason
		o.Counts.Operations = r.Operations
	case ctx.Err() != nil:
		o.Reason = "interrupted"
	default:
		o.Verdict = chaos.Environment
		o.Reason = oneLine(err)
	}

	if o.Verdict == chaos.Fail {
		o.Checks = []chaos.Check{{Name: r.Check, Verdict: chaos.Fail}}
		r.printStory(stdout)
	}
	newConsole(stdout).result(o.Verdict, o.Reason)
	if o.Verdict == chaos.Fail {
		fmt.Fprintf(stdout, "report  %s\n", filepath.Join(p.Out, simulatorHTML))
	}
	if r.Repeat != "" {
		fmt.Fprintf(stdout, "repeat  %s\n", r.Repeat)
	}
	fmt.Fprintln(stdout)
	return o
}

// judgeSeeds gives no PASS to a planted bug in code that the simulator lacks. For other bugs, see confirmPass.
func judgeSeeds(ctx context.Context, p *launch.Plan, first uint64, seeds int) (simResult, error) {
	if p.Mutant == "" {
		return runSimulator(ctx, p.Out, "", first, seeds)
	}
	mutant, err := mutants.Find(p.Mutant)
	if err != nil {
		return simResult{}, err
	}
	if !mutant.InSimulator() {
		return simResult{Verdict: chaos.Nothing, Reason: notSimulated}, nil
	}
	return runSimulator(ctx, p.Out, p.Mutant, first, seeds)
}

// runSimulator executes `raftlab sim`, and returns an error if this has reached no verdict.
func runSimulator(ctx context.Context, out, mutant string, first uint64, seeds int) (r simResult, err error) {
	err = outdir.Make(out)
	if err != nil {
		return r, err
	}
	temp, err := scratch.Make()
	if err != nil {
		return r, err
	}
	defer temp.Close()

	path := filepath.Join(temp.Path(), "result.json")
	c := simCommand(io.Discard)
	c.SilenceErrors = true
	c.SilenceUsage = true
	c.SetArgs([]string{"--brief", "--seed", fmt.Sprint(first), "--seeds", fmt.Sprint(seeds), "--mutant", mutant,
		"--html", filepath.Join(out, simulatorHTML), "--result", path})
	ended := exitFor(c.ExecuteContext(ctx))

	err = r.read(path)
	if err != nil {
		return r, cmp.Or(ended.err, fmt.Errorf("the simulator ended with code %d and without a result", ended.code))
	}
	return r, nil
}
