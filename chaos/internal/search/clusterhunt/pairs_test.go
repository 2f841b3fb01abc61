package clusterhunt

import (
	"context"
	"strings"
	"testing"

	"raftlab/chaos/internal/search/hunt"
	"raftlab/chaos/internal/search/swarm"
)

// The records of the fake system have no times, so they show no state, whatever its schedules have planned.
func TestTheSummaryCountsNoStateThatARunHasOnlyPlanned(t *testing.T) {
	s, _, _ := hunted(t, healthy, func(h *hunt.Hunt, _ *swarm.Subject, _ context.CancelFunc) { h.Runs = 20 })
	page := s.Page()
	if !strings.Contains(page, "| plain | crash ") || !strings.Contains(page, "| far behind | none |") ||
		!strings.Contains(page, "No record shows a fault in these states: catching up, far behind") {
		t.Errorf("want plain faults, and no node that was far behind:\n%s", page)
	}
}
