package huntcmd

import (
	"os"
	"path/filepath"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/launch"
)

// This file has what only the hunt of an application needs.

// baselineFile returns the path of the application's baseline, or an empty string until the first run has measured it.
func (h *options) baselineFile() string {
	file := filepath.Join(h.Dir, application.BaselineFile)
	if _, err := os.Stat(file); err != nil {
		return ""
	}
	return file
}

// giveBaseline sets the hunt's baseline in a request. If there is none yet, it makes the run learn one, for long enough to see the usual
// timers of 30 and 60 s.
func (h *options) giveBaseline(r *launch.Request) {
	if file := h.baselineFile(); file != "" {
		r.Baseline = file
	} else {
		r.IdleMin = application.Long
	}
}
