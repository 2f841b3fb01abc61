package chain

import (
	"slices"
	"testing"
)

func TestANewPartitionIsInForceBeforeTheOldOneHeals(t *testing.T) {
	var log []string
	f := loggedFaults(&log)
	n := network{view: f.view, faults: f}
	n.connect(t.Context(), group{"n1", "n2"})
	n.connect(t.Context(), group{"n2", "n3"})

	if want := []string{"bare[n3]", "bare[n1]", "heal bare[n3]"}; !slices.Equal(log, want) {
		t.Errorf("got %q, want %q", log, want)
	}
}

func TestACutStaysInForceWhileOthersComeAndGo(t *testing.T) {
	var log []string
	f := loggedFaults(&log)
	n := network{view: f.view, faults: f}
	n.isolate(t.Context(), Cut, "n1")
	n.isolate(t.Context(), Mute, "n2")
	n.removeCuts(t.Context(), func(c cut) bool { return c.node == "n2" })

	if want := []string{"cut[n1]", "mute[n2]", "heal mute[n2]"}; !slices.Equal(log, want) {
		t.Errorf("got %q, want %q", log, want)
	}
}
