package main

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"raftlab/chaos"
	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/child"
	"raftlab/chaos/internal/launch"
	"raftlab/chaos/internal/search/known"
	"raftlab/chaos/internal/search/summary"
	"raftlab/harness"
)

// This file has what only the hunt of an application needs.

// longest is the length of a hunt with --until and without --for.
const longest = 24 * time.Hour

// planApplication checks the flags that a cluster has not.
func (h *huntOptions) planApplication(p *launch.Plan, own *pflag.FlagSet) (err error) {
	switch {
	case p.Application():
	case own.Changed("shard"):
		return usage("--shard divides the list of an application; the hunts of a cluster differ by their --seed")
	case own.Changed("until") && h.part < 0:
		return usage("--until needs the list of an application; the hunt of a cluster ends with --for, --count or --until-fail")
	case own.Changed("known"):
		return usage("--known is for an application; for a cluster, leave out faults with --not-promised")
	default:
		return nil
	}

	h.Folder = strings.Replace(p.System, "./.:", ".:", 1)
	h.Until = summary.Until(h.until)
	switch {
	case own.Changed("until") && h.Until != summary.UntilFirstPass && h.Until != summary.UntilList:
		return usage("--until %q is neither %s nor %s; for a time, use --for", h.until, summary.UntilFirstPass, summary.UntilList)
	case own.Changed("for"):
	case own.Changed("until"):
		h.lasts = longest
	default:
		h.Until = summary.UntilList
	}

	if h.knownFile != "" {
		h.Known, err = known.Read(h.knownFile)
	}
	if err != nil {
		return usage("--known: %w", err)
	}
	return nil
}

// length says when the hunt ends.
func (h *huntOptions) length() string {
	text := "for " + h.lasts.String()
	if h.CPU > 0 {
		text += fmt.Sprintf(" or %v of CPU time", h.CPU)
	}
	if h.Until != summary.UntilDeadline {
		text = fmt.Sprintf("until %s, at most %s", h.Until, text)
	}
	return text
}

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
