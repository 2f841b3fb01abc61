package chain

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"raftlab/internal/harness/control"
)

// loggedFaults returns a list of faults for three nodes, whose injections and heals only write to the log.
func loggedFaults(log *[]string) *faults {
	inject := func(_ context.Context, o Order) ([]*Injection, error) {
		name := fmt.Sprint(o.Does, o.Nodes)
		*log = append(*log, name)
		heal := func(context.Context) error {
			*log = append(*log, "heal "+name)
			return nil
		}
		return []*Injection{{Word: o.Does, Nodes: o.Nodes, Peers: o.Peers, Heal: heal}}, nil
	}
	return &faults{inject: inject, journal: inRound(), view: &view{nodes: group{"n1", "n2", "n3"}}}
}

func TestTheLatestFaultHealsFirst(t *testing.T) {
	var log []string
	f := loggedFaults(&log)
	f.order(t.Context(), Order{Does: Kill, Nodes: group{"n1"}})
	f.order(t.Context(), Order{Does: Pause, Nodes: group{"n2"}})
	f.end(t.Context(), f.inForce)

	if want := []string{"kill[n1]", "pause[n2]", "heal pause[n2]", "heal kill[n1]"}; !slices.Equal(log, want) {
		t.Errorf("got %q, want %q", log, want)
	}
}

func TestAFaultWhoseHealFailsStaysInForce(t *testing.T) {
	f := faults{journal: inRound()}
	f.add([]*Injection{{Heal: func(context.Context) error { return errors.New("no answer") }}}, nil)
	f.end(t.Context(), f.inForce)

	if len(f.inForce) != 1 || f.journal.err == nil {
		t.Errorf("%d faults are in force, and the error is %v", len(f.inForce), f.journal.err)
	}
}

func TestTCPMayBackOffAsLongAsAnyFaultHasCutALink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := faults{journal: inRound(), view: &view{}}
		for _, word := range []Word{"bridge", Cut} {
			f.prepare(Order{})
			f.add([]*Injection{{Word: word, Cut: []control.Link{{From: "n1", To: "n2"}}}}, nil)
			time.Sleep(time.Second)
		}

		f.retire(nil, f.inForce[0])
		if got := f.backOff(); got != 2*time.Second {
			t.Errorf("the back-off is %v, want 2s", got)
		}
	})
}
