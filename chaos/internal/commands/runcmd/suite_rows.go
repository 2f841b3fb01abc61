package runcmd

import (
	"slices"
	"time"

	"raftlab/internal/harness/deployment"
)

// This file has the rows of `make chaos`. node/TESTING.md says which workload would see which guarantee of node/API.md broken.

// suiteRow is one line of the suite's table.
type suiteRow struct {
	scenario, workload string
	nodes              int
	deployment         string // the value of --deployment
	runs               int    // each with its own seed; zero means one
	// patient clients wait longer than the node does, so that they get its replies to the requests that have timed out.
	patient bool
}

const drawn = deployment.Drawn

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
// request can be held against raftd's guarantees. The longest runs come first.
func virtualRows(seed uint64) []suiteRow {
	return slices.Concat(operatorRows, treeRows, rotatingRows(seed), shortRows)
}

// operatorRows have a drawn schedule, and in the workload mixed a drawn application on slow machines. Most of raftd's past bugs needed one
// of these, so the suite spends its time on many draws.
var operatorRows = []suiteRow{
	{scenario: "operator", workload: "mixed", nodes: 3, deployment: drawn, runs: 8},
	{scenario: "operator", workload: "registers", nodes: 3, deployment: drawn, runs: 12},
}

// treeRows have the workload that uses most of the API.
var treeRows = []suiteRow{
	{scenario: "many-recoveries", workload: "trees", nodes: 3, deployment: drawn},
	{scenario: "silent-peers", workload: "trees", nodes: 3, deployment: drawn},
	{scenario: "many-handovers", workload: "trees", nodes: 3, deployment: drawn},
	{scenario: "many-cuts", workload: "trees", nodes: 3, deployment: drawn, patient: true},
	{scenario: "many-leaders", workload: "trees", nodes: 3, deployment: drawn},
	{scenario: "slow-nodes", workload: "trees", nodes: 3, deployment: drawn},
	{scenario: "many-power-cuts", workload: "trees", nodes: 3, deployment: drawn},
	{scenario: "broken-snapshots", workload: "trees", nodes: 3, deployment: drawn},
	{scenario: "churn-and-crashes", workload: "trees", nodes: 5, deployment: drawn},
	{scenario: "long-isolation", workload: "trees", nodes: 3, deployment: drawn, patient: true},
}

// rotatingRows gives each workload that waits for events one scenario. Four consecutive seeds have all combinations.
func rotatingRows(seed uint64) (rows []suiteRow) {
	scenarios := []string{"long-isolation", "many-crashes", "many-handovers", "many-cuts"}
	for i, workload := range []string{"watch", "lease", "lock"} {
		scenario := scenarios[(seed+uint64(i))%uint64(len(scenarios))]
		rows = append(rows, suiteRow{scenario: scenario, workload: workload, nodes: 3, deployment: drawn})
	}
	return rows
}

// shortRows depend on the default deployment, with its frequent snapshots and n1 as the first leader.
var shortRows = []suiteRow{
	{scenario: "slow-state-machine", workload: "sessions", nodes: 3, deployment: "sessions=40,backlog=4KiB"},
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
