package runcmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"raftlab/chaos"
	"raftlab/chaos/internal/batch"
	"raftlab/chaos/internal/launch"
	"raftlab/harness/systems/raftkv"
	"raftlab/harness/workload"
	"raftlab/internal/sets"
	"raftlab/internal/testenv"
	"raftlab/internal/virtual/overlay"
	"raftlab/linearizability"
)

func suiteOfProcesses(t *testing.T, noVirtualTime error) []batch.Request {
	testenv.Linux(t)
	f := launch.NewFlags()
	if err := f.Set.Parse([]string{"--backend", "process", "--seed", "7", "--mutant", "local-read"}); err != nil {
		t.Fatal(err)
	}
	first, err := f.Plan()
	if err != nil {
		t.Fatal(err)
	}
	requests, err := suiteRequests(first, wholeSuite, noVirtualTime)
	if err != nil {
		t.Fatal(err)
	}
	return requests
}

func TestEachRunOfTheSuiteIsDifferentAndFollowsTheUsersSeedAndBug(t *testing.T) {
	var runs []string
	for _, r := range suiteOfProcesses(t, overlay.Supported()) {
		run := fmt.Sprint(r.Name, " with the seed ", r.Plan.Schedule.Seed)
		if slices.Contains(runs, run) || r.Plan.Schedule.Seed%seedSpacing != 7 || r.Plan.Mutant != "local-read" {
			t.Errorf("%s has the bug %q, after the runs %v", run, r.Plan.Mutant, runs)
		}
		runs = append(runs, run)
	}
}

func TestTheRowsOfOneSeedHaveDifferentDeployments(t *testing.T) {
	var deployments []string
	for _, r := range suiteOfProcesses(t, overlay.Supported()) {
		if r.Plan.Schedule.Seed == 7 {
			deployments = sets.With(deployments, r.Plan.Deployed())
		}
	}
	if overlay.Supported() == nil && len(deployments) < len(treeRows) {
		t.Errorf("got only %q", deployments)
	}
}

func TestConsecutiveSeedsRotateTheScenarios(t *testing.T) {
	var rows []suiteRow
	for seed := range uint64(4) {
		rows = sets.Union(rows, rotatingRows(seed))
	}
	if len(rows) != 12 {
		t.Errorf("four seeds have the rows %v, want each of four scenarios with each of three workloads", rows)
	}
}

func TestTheSuiteSendsEachOperationOfTheAdapter(t *testing.T) {
	raftd := raftkv.New(raftkv.Options{})
	defer raftd.Close()

	for _, rows := range [][]suiteRow{virtualRows(1), slices.Concat(realTimeRows, substituteRows)} {
		var sent []linearizability.Kind
		for _, row := range rows {
			w, _ := workload.Find(row.workload)
			sent = slices.Concat(sent, w.Functions, w.Optional)
		}
		if unsent := sets.Except(raftd.Functions, sent); len(unsent) > 0 {
			t.Errorf("no row sends %v", unsent)
		}

		for _, name := range launch.WorkloadNames() {
			hasRow := slices.ContainsFunc(rows, func(row suiteRow) bool { return row.workload == name })
			if len(raftd.KindsOf(name)) > 0 && !hasRow {
				t.Errorf("the adapter has its own methods for the workload %s, but no row runs it", name)
			}
		}
	}
}

func TestOnlyTheRowsInRealTimeGivePorcupineMoreSteps(t *testing.T) {
	for _, r := range suiteOfProcesses(t, overlay.Supported()) {
		if r.Plan.Virtual() != (r.Plan.PorcupineSteps == 0) {
			t.Errorf("%s in %s gives porcupine %d steps", r.Name, r.Where, r.Plan.PorcupineSteps)
		}
	}
}

func TestWithoutVirtualTimeTheSuiteSendsTheWholeAPIAndSaysWhatItLeavesOut(t *testing.T) {
	var workloads []string
	pass := func(_ context.Context, row *batch.Row) error {
		workloads = append(workloads, row.Plan.Workload)
		row.Verdict = chaos.Pass
		return nil
	}
	table := batch.Batch{Requests: suiteOfProcesses(t, errors.New("it needs Linux on amd64")), Execute: pass}.Run(t.Context())

	for _, name := range []string{"registers", "trees", "transactions", "watch", "lease", "lock"} {
		if !slices.Contains(workloads, name) {
			t.Errorf("no row has the workload %s", name)
		}
	}
	var printed strings.Builder
	table.Print(&printed)
	if table.Verdict() != chaos.Pass || !strings.Contains(printed.String(), "rows: it needs Linux on amd64") {
		t.Errorf("the verdict is %s, and the table:\n%s", table.Verdict(), &printed)
	}
}
