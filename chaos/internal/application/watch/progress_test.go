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
	w := newWatch(nil, nil, nil, nil, 0, nil)
	w.timeline.ready = time.Now()
	w.workload.paused = true
	w.workload.loads = []*load{{Service: "api", commands: []application.Command{{}}, problem: refused}}
	w.invariants.all = []*invariant{{Problem: missing}}

	waits := w.Waits()
	if !strings.Contains(waits, refused) || !strings.Contains(waits, missing) {
		t.Errorf("the lab waits for %q", waits)
	}
}
