package runcmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"raftlab/chaos/internal/batch"
	"raftlab/chaos/internal/commands/cli"
	"raftlab/chaos/internal/commands/exit"
	"raftlab/chaos/internal/commands/several"
	"raftlab/chaos/internal/commands/simcmd"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/launch"
	"raftlab/internal/host/carried"
	"raftlab/internal/host/scratch"
	"raftlab/internal/virtual/overlay"
)

// This file executes the rows of `make chaos`, which suite_rows.go lists.

// The parts of the suite are the values of --suite.
const (
	wholeSuite    = "all"
	realPart      = "real-time"
	virtualPart   = "virtual"
	simulatorPart = "simulator"
)

var suiteParts = []string{wholeSuite, realPart, virtualPart, simulatorPart}

// suiteSeeds is the default of --sim-seeds in the suite.
const suiteSeeds = 2000

// runSuite executes `raftlab run --suite`.
func runSuite(stdout io.Writer, f *launch.Flags, part string, simSeeds int) error {
	if !slices.Contains(suiteParts, part) {
		return exit.Usage("--suite %q must be one of %s", part, strings.Join(suiteParts, ", "))
	}
	for _, flag := range []string{"schedule", "faults", "for", "workload", "nodes", "deployment"} {
		if f.Set.Changed(flag) {
			return exit.Usage("--suite has its own scenarios, workloads and deployments, so it cannot be combined with --%s", flag)
		}
	}

	first, err := f.Plan()
	if err != nil {
		return err
	}
	if simcmd.CheckPlans([]*launch.Plan{first}) != nil {
		return exit.Usage("--suite tests raftd from this source tree, so it cannot test another system or build")
	}
	if err := launch.Within("sim-seeds", simSeeds, 0, batch.SeedsMax); err != nil {
		return err
	}
	requests, err := suiteRequests(first, part, whyNoVirtualTime())
	if err != nil {
		return err
	}

	if f.DryRun {
		var plans []*launch.Plan
		for _, r := range requests {
			if r.Skipped == "" {
				plans = append(plans, r.Plan)
			}
		}
		return printPlans(stdout, f.Out, plans)
	}

	requests = batch.Repeated(requests, f.Count, several.Seeding(f.Seed))
	for i, r := range requests {
		requests[i].OwnCore = r.Plan.Virtual() && f.Parallel != 1
	}
	if part == wholeSuite || part == simulatorPart {
		requests = append(requests, batch.Simulator(first, cmp.Or(simSeeds, suiteSeeds)))
	}
	ctx, stop := cli.Interruptible()
	defer stop()
	return withSharedBuilds(ctx, stdout, requests, f)
}

// whyNoVirtualTime returns why this machine can't run raftd in virtual time, or nil. A raftlab that embeds this raftd needs no Go for it.
func whyNoVirtualTime() error {
	if carried.Version() != "" {
		return overlay.Supported()
	}
	_, err := overlay.Release(context.Background())
	return err
}

// suiteRequests returns the runs of raftd in a part of the suite. They have the seed and the flags of `first`. `noVirtualTime` says why
// this machine has none.
func suiteRequests(first *launch.Plan, part string, noVirtualTime error) (requests []batch.Request, _ error) {
	add := func(rows []suiteRow, backend string) error {
		for _, row := range rows {
			runs, err := row.requests(first, backend)
			if err != nil {
				return err
			}
			requests = append(requests, runs...)
		}
		return nil
	}

	if part == wholeSuite || part == realPart {
		rows := realTimeRows
		if noVirtualTime != nil {
			rows = slices.Concat(rows, substituteRows)
		}
		if err := add(rows, first.Asked.Backend); err != nil {
			return nil, err
		}
	}

	switch {
	case part != wholeSuite && part != virtualPart:
		return requests, nil
	case noVirtualTime != nil && part == wholeSuite:
		skipped := batch.Request{Subject: first.Subject(), Where: "virtual time", Plan: first, Skipped: humanize.OneLine(noVirtualTime)}
		skipped.Name = fmt.Sprintf("%d more rows", len(virtualRows(first.Schedule.Seed)))
		return append(requests, skipped), nil
	}
	err := add(virtualRows(first.Schedule.Seed), "virtual")
	return requests, err
}

// seedSpacing lies between the seeds of a row's runs. It exceeds each random seed, so that two suites share no run.
const seedSpacing = 1_000_000

// requests returns the runs of a row.
func (row suiteRow) requests(first *launch.Plan, backend string) (runs []batch.Request, _ error) {
	r := first.Asked
	r.Backend = backend
	r.Reused = true

	r.Scenario = row.scenario
	r.Workload = row.workload
	r.ExactWorkload = true
	r.Nodes = row.nodes
	r.ExactNodes = true
	r.Deployment = row.deployment
	if backend != "virtual" {
		r.PorcupineSteps = porcupineSteps
	}
	if backend == "virtual" && os.Getenv("GOCOVERDIR") != "" { // this raftlab counts its own statements; see COVER in the Makefile
		r.Cover = true
	}
	if row.patient {
		r.OperationTimeout = cmp.Or(r.OperationTimeout, patience)
	}

	for i := range uint64(max(1, row.runs)) {
		r.Seed = fmt.Sprint((first.Schedule.Seed + i*seedSpacing) % (1 << 63))
		p, err := launch.Resolve(r)
		if err != nil {
			return nil, err
		}

		run := batch.Of(p)
		run.InSuite = true
		run.Name = strings.TrimSuffix(row.scenario+"/"+row.workload, "/registers")
		runs = append(runs, run)
	}
	return runs, nil
}

// withSharedBuilds is several.Run, but links each program only once.
func withSharedBuilds(ctx context.Context, stdout io.Writer, requests []batch.Request, f *launch.Flags) error {
	built, err := scratch.Make()
	if err != nil {
		return err
	}
	defer built.Close()

	defer os.Setenv(launch.BuiltVariable, os.Getenv(launch.BuiltVariable))
	if err := os.Setenv(launch.BuiltVariable, built.Path()); err != nil {
		return err
	}
	return several.Run(ctx, stdout, requests, f)
}
