package runcmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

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

// This file has the runs of `make chaos`. node/TESTING.md says which row would see which guarantee of node/API.md broken.

// The parts of the suite are the values of --suite.
const (
	wholeSuite    = "all"
	realPart      = "real-time"
	virtualPart   = "virtual"
	simulatorPart = "simulator"
)

var suiteParts = []string{wholeSuite, realPart, virtualPart, simulatorPart}

// suiteRow is one run of the suite.
type suiteRow struct {
	scenario, workload string
	nodes              int
	// patient clients wait longer than the node does, so that they get its replies to the requests that have timed out.
	patient bool
	// smallLimits lets a short run reach the limits of raftd. Its guarantees of availability don't hold then.
	smallLimits bool
}

// patience is above the default timeout of a request of raftd.
const patience = 6 * time.Second

// porcupineSteps lets porcupine search every key of a row in real time itself. Most keys need a few hundred steps.
const porcupineSteps = 10_000_000

// realTimeRows has partitions, kills and membership churn in real containers, checked by porcupine. The longest runs come first.
var realTimeRows = []suiteRow{
	{scenario: "default", workload: "registers", nodes: 3},
	{scenario: "churn-and-crashes", workload: "registers", nodes: 5},
	{scenario: "many-crashes", workload: "registers", nodes: 3},
	{scenario: "many-leaders", workload: "registers", nodes: 3},
}

// substituteRows covers the rest of the API in real time on a host that can't run virtualRows.
var substituteRows = []suiteRow{
	{scenario: "many-handovers", workload: "trees", nodes: 3},
	{scenario: "many-crashes", workload: "trees", nodes: 3},
	{scenario: "partition-minority", workload: "watch", nodes: 5},
	{scenario: "kill-all", workload: "lease", nodes: 3},
	{scenario: "leader-chain", workload: "transactions", nodes: 3},
	{scenario: "isolated-node", workload: "lock", nodes: 3},
	{scenario: "isolated-node", workload: "counter", nodes: 3},
	{scenario: "isolated-node", workload: "bank", nodes: 3},
	{scenario: "full-restart", workload: "sets", nodes: 3},
	{scenario: "full-restart", workload: "ids", nodes: 3},
}

// virtualRows has the whole API and the Go client. A fault costs a fraction of the CPU time that it costs in containers, and each failed
// request can be held against raftd's guarantees.
var virtualRows = []suiteRow{
	{scenario: "many-recoveries", workload: "trees", nodes: 3},
	{scenario: "silent-peers", workload: "trees", nodes: 3},
	{scenario: "many-handovers", workload: "trees", nodes: 3},
	{scenario: "many-cuts", workload: "trees", nodes: 3, patient: true},
	{scenario: "many-leaders", workload: "trees", nodes: 3},
	{scenario: "slow-nodes", workload: "trees", nodes: 3},
	{scenario: "many-crashes", workload: "trees", nodes: 3},
	{scenario: "many-power-cuts", workload: "trees", nodes: 3},
	{scenario: "broken-snapshots", workload: "trees", nodes: 3},
	{scenario: "churn-and-crashes", workload: "trees", nodes: 5},
	{scenario: "long-isolation", workload: "trees", nodes: 3, patient: true},
	{scenario: "long-isolation", workload: "watch", nodes: 3},
	{scenario: "many-crashes", workload: "watch", nodes: 3},
	{scenario: "many-handovers", workload: "lease", nodes: 3},
	{scenario: "many-crashes", workload: "lock", nodes: 3},
	{scenario: "many-cuts", workload: "lock", nodes: 3},
	{scenario: "slow-state-machine", workload: "sessions", nodes: 3, smallLimits: true},
	{scenario: "unreachable-leader", workload: "trees", nodes: 3},
	{scenario: "unread-log", workload: "registers", nodes: 3},

	// The adapter has its own methods for these workloads.
	{scenario: "isolated-node", workload: "counter", nodes: 3},
	{scenario: "isolated-node", workload: "bank", nodes: 3},
	{scenario: "full-restart", workload: "sets", nodes: 3},
	{scenario: "full-restart", workload: "ids", nodes: 3},

	// Each of these steers a few leaders into one situation, with a tenth of the operations of a row above.
	{scenario: "leader-chain", workload: "transactions", nodes: 3},
	{scenario: "removed-node", workload: "trees", nodes: 3},
	{scenario: "lost-commands", workload: "registers", nodes: 5},
	{scenario: "churn-under-faults", workload: "registers", nodes: 5},
	{scenario: "figure-8-batches", workload: "registers", nodes: 3},
	{scenario: "new-leader-read", workload: "registers", nodes: 3},
	{scenario: "late-replies", workload: "registers", nodes: 3},
	{scenario: "leader-power-loss", workload: "registers", nodes: 3},
	{scenario: "voter-power-loss", workload: "registers", nodes: 3},
	{scenario: "truncation-restart", workload: "registers", nodes: 3},
	{scenario: "compaction-crash", workload: "registers", nodes: 3},
	{scenario: "interrupted-snapshot", workload: "registers", nodes: 3},
	{scenario: "snapshot-conflict", workload: "registers", nodes: 3},
}

// suiteSeeds is the default of --sim-seeds in the suite.
const suiteSeeds = 2000

// runSuite executes `raftlab run --suite`.
func runSuite(stdout io.Writer, f *launch.Flags, part string, simSeeds int) error {
	if !slices.Contains(suiteParts, part) {
		return exit.Usage("--suite %q must be one of %s", part, strings.Join(suiteParts, ", "))
	}
	for _, flag := range []string{"schedule", "faults", "for", "workload", "nodes"} {
		if f.Set.Changed(flag) {
			return exit.Usage("--suite has its own scenarios, workloads and nodes, so it cannot be combined with --%s", flag)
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
			p, err := launch.Resolve(row.request(first, backend))
			if err != nil {
				return err
			}
			request := batch.Of(p)
			request.InSuite = true
			request.Name = strings.TrimSuffix(row.scenario+"/"+row.workload, "/registers")
			requests = append(requests, request)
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
		skipped.Name = fmt.Sprintf("%d more runs", len(virtualRows))
		return append(requests, skipped), nil
	}
	err := add(virtualRows, "virtual")
	return requests, err
}

func (row suiteRow) request(first *launch.Plan, backend string) launch.Request {
	r := first.Asked
	r.Seed = fmt.Sprint(first.Schedule.Seed)
	r.Backend = backend
	r.Reused = true

	r.Scenario = row.scenario
	r.Workload = row.workload
	r.ExactWorkload = true
	r.Nodes = row.nodes
	r.ExactNodes = true
	if backend != "virtual" {
		r.PorcupineSteps = porcupineSteps
	}
	if backend == "virtual" && os.Getenv("GOCOVERDIR") != "" { // this raftlab counts its own statements; see COVER in the Makefile
		r.Cover = true
	}
	if row.smallLimits {
		r.NodeArgs = strings.TrimSpace(r.NodeArgs + " --lab-limits=sessions=40,backlog=4096")
	}
	if row.patient {
		r.OperationTimeout = cmp.Or(r.OperationTimeout, patience)
	}
	return r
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
