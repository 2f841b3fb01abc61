package runcmd

import (
	"context"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"raftlab/chaos"
	"raftlab/chaos/internal/batch"
	"raftlab/chaos/internal/commands/exit"
	"raftlab/chaos/internal/commands/several"
	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/judge/checklist"
	"raftlab/harness/workload"
	"raftlab/internal/virtual/overlay"
)

// passWordily gives a row a PASS with wide figures and long remarks.
func passWordily(_ context.Context, row *batch.Row) error {
	row.Verdict = chaos.Pass
	if row.SimulatorSeeds > 0 {
		row.Counts.Operations = 999_999
		row.Simulated = &batch.Simulation{Seeds: row.SimulatorSeeds, Faults: 999_999}
		return nil
	}

	row.Counts.Operations = 49_999 // a line adds up its seeds
	row.FirstWrite = 12345 * time.Millisecond
	row.Limits = []string{strings.Repeat(row.Name+" ", 40)}
	for _, kind := range []fault.Kind{fault.Partition, fault.Crash, fault.Pause, fault.Replace, fault.Add, fault.Wipe} {
		row.Faults = append(row.Faults, fault.Record{Fault: fault.Fault{Kind: kind}, Evidence: fault.Evidence{Outcome: fault.Verified}})
	}

	w, err := workload.Find(row.Plan.Workload)
	if err != nil {
		return err
	}
	row.Checks = []chaos.Check{{Name: w.Checkers[0].Name, Verdict: chaos.Pass}, {Name: checklist.LogOrder, Verdict: chaos.Pass}}
	return nil
}

func TestAPassingSuiteFitsOnOneScreen(t *testing.T) {
	const linesOfBuilds = 3 // make's echo, and the notes of slow builds
	requests := suiteOfProcesses(t, overlay.Supported())
	requests = append(requests, batch.Simulator(requests[0].Plan, suiteSeeds))
	t.Chdir(t.TempDir())
	for _, r := range requests {
		r.Plan.Mutant = ""
	}

	var said strings.Builder
	err := several.Conclude(t.Context(), &said, several.RunShowingProgress(t.Context(), &said, batch.Batch{
		Requests: requests, Execute: passWordily, Enough: func(batch.Row) bool { return false },
	}))

	const lineNext = 1 // printed only in a clone
	lines := strings.Split(strings.TrimSuffix(said.String(), "\n"), "\n")
	if exit.Of(err).Code != 0 || linesOfBuilds+len(lines)+lineNext > 50 {
		t.Errorf("got the exit code %d and %d lines:\n%s", exit.Of(err).Code, len(lines), &said)
	}
	for _, line := range lines {
		if utf8.RuneCountInString(line) > 120 {
			t.Errorf("this line is wider than 120 columns: %s", line)
		}
	}
}

func TestTheSuitePrintsEachRowOnceAndBeforeTheNextRunStarts(t *testing.T) {
	requests := suiteOfProcesses(t, overlay.Supported())[:2]
	t.Chdir(t.TempDir())

	var said strings.Builder
	var beforeLastRun string
	execute := func(ctx context.Context, row *batch.Row) error {
		beforeLastRun = said.String()
		return passWordily(ctx, row)
	}
	table := several.RunShowingProgress(t.Context(), &said, batch.Batch{
		Requests: requests, Execute: execute, Enough: func(batch.Row) bool { return false },
	})
	table.Print(&said)

	firstRow := "\n" + requests[0].Name + " "
	if !strings.Contains(beforeLastRun, firstRow) || strings.Count(said.String(), firstRow) != 1 {
		t.Errorf("before the last run:\n%s\nin the end:\n%s", beforeLastRun, &said)
	}
}

func TestTheRunsOfARowShareALineEvenIfTheSuiteEndsEarly(t *testing.T) {
	runs, err := suiteRow{scenario: "default", workload: "registers", nodes: 3, runs: 3}.requests(suiteOfProcesses(t, nil)[0].Plan, "process")
	if err != nil {
		t.Fatal(err)
	}
	t.Chdir(t.TempDir())

	var said strings.Builder
	isSecond := func(row batch.Row) bool { return row.Seed > seedSpacing }
	table := several.RunShowingProgress(t.Context(), &said, batch.Batch{Requests: runs, Execute: passWordily, Enough: isSecond})
	table.Print(&said)

	if strings.Count(said.String(), "\ndefault ") != 1 || !strings.Contains(said.String(), "default (2 seeds)") {
		t.Errorf("got:\n%s", &said)
	}
}

func TestACountedSuiteThatStopsInItsFirstRoundPrintsItsRows(t *testing.T) {
	requests := batch.Repeated(suiteOfProcesses(t, overlay.Supported())[:2], 2, batch.NewSeeds)
	t.Chdir(t.TempDir())

	var said strings.Builder
	table := several.RunShowingProgress(t.Context(), &said, batch.Batch{
		Requests: requests, Execute: passWordily, Enough: func(batch.Row) bool { return true },
	})
	table.Print(&said)

	if strings.Count(said.String(), "\n"+requests[0].Name+" ") != 1 {
		t.Errorf("got:\n%s", &said)
	}
}
