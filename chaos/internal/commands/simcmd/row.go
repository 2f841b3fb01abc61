package simcmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"path/filepath"

	"raftlab/chaos"
	"raftlab/chaos/internal/batch"
	"raftlab/chaos/internal/commands/cli"
	"raftlab/chaos/internal/commands/exit"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/launch"
	"raftlab/chaos/mutants"
	"raftlab/internal/host/outdir"
	"raftlab/internal/host/scratch"
)

// This file makes the simulator a row of a table.

// CheckPlans returns an error if the simulator would test other code than one of the plans.
func CheckPlans(plans []*launch.Plan) error {
	for _, p := range plans {
		if p.Subject() != "raftd" || p.Adopted() || cmp.Or(p.Image, p.Binary, p.Go) != "" {
			return exit.Usage("--sim-seeds simulates raftd's source, so it cannot test another system or build")
		}
	}
	return nil
}

// FillRow sets the result of a row of the simulator.
func FillRow(ctx context.Context, row *batch.Row) {
	p := row.Plan
	r, err := judgeSeeds(ctx, p, row.Seed, row.SimulatorSeeds)
	switch {
	case err == nil:
		row.Simulated = &r
		row.Verdict = r.Verdict
		row.Reason = r.Reason
		row.Counts.Operations = r.Operations
	case ctx.Err() != nil:
		row.Reason = "interrupted"
	default:
		row.Verdict = chaos.Environment
		row.Reason = humanize.OneLine(err)
	}

	all := []string{"sim", "--seed", fmt.Sprint(row.Seed), "--seeds", fmt.Sprint(row.SimulatorSeeds)}
	if p.Mutant != "" {
		all = append(all, "--mutant", p.Mutant)
	}
	if row.Verdict != chaos.Nothing {
		row.Again = cmp.Or(r.Repeat, cli.Typed(all))
	}

	if row.Verdict == chaos.Fail {
		row.Checks = []chaos.Check{{Name: r.Check, Verdict: chaos.Fail}}
	}
}

// judgeSeeds simulates the seeds for a plan. A planted bug in code that the simulator lacks is not covered, and gets no PASS.
func judgeSeeds(ctx context.Context, p *launch.Plan, first uint64, seeds int) (batch.Simulation, error) {
	if p.Mutant == "" {
		return runSimulator(ctx, p.Out, "", first, seeds)
	}
	mutant, err := mutants.Find(p.Mutant)
	if err != nil {
		return batch.Simulation{}, err
	}
	if !mutant.InSimulator() {
		return batch.Simulation{Verdict: chaos.Nothing, Reason: notSimulated}, nil
	}
	return runSimulator(ctx, p.Out, p.Mutant, first, seeds)
}

// runSimulator executes `raftlab sim`, and returns an error if this has reached no verdict.
func runSimulator(ctx context.Context, out, mutant string, first uint64, seeds int) (r batch.Simulation, err error) {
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
	c := Command(io.Discard)
	c.SilenceErrors = true
	c.SilenceUsage = true
	args := []string{"--brief", "--seed", fmt.Sprint(first), "--seeds", fmt.Sprint(seeds),
		"--html", filepath.Join(out, batch.SimulatorPage), "--result", path}
	if mutant != "" {
		args = append(args, "--mutant", mutant)
	}
	c.SetArgs(args)
	ended := exit.Of(c.ExecuteContext(ctx))

	err = r.Read(path)
	if err != nil {
		return r, cmp.Or(ended.Err, fmt.Errorf("the simulator exited with code %d and no result", ended.Code))
	}
	return r, nil
}
