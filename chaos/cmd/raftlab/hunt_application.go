package main

import (
	"encoding/json"
	"path/filepath"
	"sync"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/launch"
	"raftlab/harness"
)

// huntBaseline hands the baseline of an application from the first run of a hunt to the others, through a file in the folder of the hunt.
type huntBaseline struct {
	dir string

	mu      sync.Mutex
	watched time.Duration // in all, plus the time under the load; zero while there is no file
}

// give lets a run begin with the baseline. The first run learns it, for long enough to see the usual timers of 30 and 60 s.
func (b *huntBaseline) give(r *launch.Request) {
	if file := b.file(); file != "" {
		r.Baseline = file
	} else {
		r.IdleMin = application.Long
	}
}

// file is empty until a run has learnt the baseline.
func (b *huntBaseline) file() string {
	b.mu.Lock()
	defer b.mu.Unlock()

	if b.watched == 0 {
		return ""
	}
	return filepath.Join(b.dir, application.BaselineFile)
}

// take keeps the baseline of a run if that has watched the project for longer, as the control of a weak sign does.
func (b *huntBaseline) take(seen *application.Record) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if seen == nil || seen.Baseline == nil || seen.Baseline.Watched+seen.Baseline.Loaded <= b.watched {
		return nil
	}

	text, err := json.MarshalIndent(seen.Baseline, "", "  ")
	if err == nil {
		err = harness.ReplaceFile(b.dir, application.BaselineFile, text)
	}
	if err == nil {
		b.watched = seen.Baseline.Watched + seen.Baseline.Loaded
	}
	return err
}
