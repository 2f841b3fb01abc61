package main

import (
	"os"
	"path/filepath"
	"slices"

	"raftlab/chaos"
	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/child"
	"raftlab/chaos/internal/hunt/summary"
	"raftlab/chaos/internal/launch"
	"raftlab/harness"
)

// This file has what only the hunt of an application needs.

// earlierMax limits the earlier hunts that a hunt reads. Each passes on what it has read.
const earlierMax = 32

// earlierHunts returns the folders of the latest hunts in --out. Their names begin with their times.
func (h *huntOptions) earlierHunts() (dirs []string) {
	entries, _ := os.ReadDir(h.out) // makeDir has reported an error
	for _, e := range slices.Backward(entries) {
		dir := filepath.Join(h.out, e.Name())
		if isHunt(dir) && len(dirs) < earlierMax {
			dirs = append(dirs, dir)
		}
	}
	return dirs
}

func isHunt(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, summary.DataFile))
	return err == nil
}

// baselineFile is empty until the first run has learnt the baseline.
func (h *huntOptions) baselineFile() string {
	file := filepath.Join(h.Dir, application.BaselineFile)
	if _, err := os.Stat(file); err != nil {
		return ""
	}
	return file
}

// giveBaseline lets a run begin with the baseline. The first run learns it, for long enough to see the usual timers of 30 and 60 s.
func (h *huntOptions) giveBaseline(r *launch.Request) {
	if file := h.baselineFile(); file != "" {
		r.Baseline = file
	} else {
		r.IdleMin = application.Long
	}
}

// guidedBy lets the run of an application follow the hunt that has started this process. `ask` is nil for any other run.
func guidedBy(ask application.Guide) func(*chaos.Test) error {
	return func(test *chaos.Test) error {
		system, isApplication := harness.Capability[*application.System](test.System)
		if isApplication && ask != nil {
			system.Guide = func(r application.Report) application.Order {
				r.CPU = child.TreeCPU(os.DirFS("/proc"), os.Getpid())
				return ask(r)
			}
		}
		return nil
	}
}
