package watch

import (
	"strings"
	"testing"
	"time"

	"raftlab/chaos/internal/application"
)

func TestTheProgressNamesALoadOrAnInvariantThatHasNeverWorked(t *testing.T) {
	const refused = "Failed to connect to localhost"
	const missing = "can't open file"
	w := &Watch{
		timeline:   timeline{ready: time.Now()},
		baseline:   &application.Baseline{},
		workload:   workload{loadPaused: true, loads: []*load{{Service: "api", commands: []application.Command{{}}, problem: refused}}},
		invariants: []*invariant{{Invariant: application.Invariant{Problem: missing}}},
	}

	waits := w.Waits()
	if !strings.Contains(waits, refused) || !strings.Contains(waits, missing) {
		t.Errorf("the lab waits for %q", waits)
	}
}
