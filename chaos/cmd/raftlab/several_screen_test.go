package main

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"
	"unicode/utf8"

	"raftlab/chaos"
	"raftlab/chaos/internal/batch"
	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/judge/checklist"
	"raftlab/harness/workload"
	"raftlab/internal/virtual/overlay"
)

// passWordily gives a row a PASS with wide figures and long remarks.
func passWordily(_ context.Context, row *batch.Row) error {
	row.Verdict = chaos.Pass
	row.Counts.Operations = 999_999
	if row.SimulatorSeeds > 0 {
		row.Simulated = &batch.Simulation{Seeds: row.SimulatorSeeds, Faults: 999_999}
		return nil
	}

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
	err := concludeBatch(t.Context(), &said, runShowingProgress(t.Context(), &said, batch.Batch{
		Requests: requests, Execute: passWordily, Enough: func(batch.Row) bool { return false },
	}))

	const lineNext = 1 // printed only in a clone
	lines := strings.Split(strings.TrimSuffix(said.String(), "\n"), "\n")
	if exitFor(err).code != 0 || linesOfBuilds+len(lines)+lineNext > 50 {
		t.Errorf("got the exit code %d and %d lines:\n%s", exitFor(err).code, len(lines), &said)
	}
	for _, line := range lines {
		if utf8.RuneCountInString(line) > 120 {
			t.Errorf("this line is wider than 120 columns: %s", line)
		}
	}
}

func TestATerminalShowsWhatRunsAndWhatHasFailedInOneLine(t *testing.T) {
	var said strings.Builder
	progress := batchProgress{console: &console{out: &said, live: true, width: 80}, total: 8, began: time.Now()}
	for i := range 3 {
		progress.start(batch.Row{Request: batch.Request{Name: fmt.Sprint("run", i)}})
	}
	failed := batch.Row{Request: batch.Request{Name: "run1"}}
	failed.Verdict = chaos.Fail
	progress.finish(failed)

	isCurrent := strings.HasSuffix(said.String(), "1 of 8 runs done, 1 failed; running run0, run2")
	if !isCurrent || strings.Contains(said.String(), "\n") {
		t.Errorf("got %q", said.String())
	}
}

func TestAPipeGetsAProgressLineTwiceAMinute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var said strings.Builder
		progress := batchProgress{console: newConsole(&said), total: 1000, began: time.Now()}
		stop := progress.show()
		progress.start(batch.Row{Request: batch.Request{Name: "slow"}})
		for range 500 {
			progress.finish(batch.Row{})
		}
		time.Sleep(70 * time.Second)
		stop()

		want := "    30s 500 of 1000 runs done; running slow\n    60s 500 of 1000 runs done; running slow\n"
		if said.String() != want {
			t.Errorf("got %q", said.String())
		}
	})
}

func TestRunsThatWaitForTheSameBuildShareOneNote(t *testing.T) {
	var said strings.Builder
	progress := batchProgress{console: newConsole(&said), total: 2}
	progress.notice("compiling raftd")
	progress.notice("compiling raftd")

	if said.String() != "note    compiling raftd\n" {
		t.Errorf("got %q", said.String())
	}
}
