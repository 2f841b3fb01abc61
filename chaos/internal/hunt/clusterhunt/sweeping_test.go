package clusterhunt

import (
	"context"
	"strings"
	"testing"
	"time"

	"raftlab/chaos/internal/fault/chain"
	"raftlab/chaos/internal/generate/swarm"
	"raftlab/chaos/internal/hunt"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/internal/backend/containers"
	"raftlab/internal/testenv"
)

// withOneDiskCall follows withRounds. The store makes one fsync in each phase, which a fault meets if it waits for the first call.
func withOneDiskCall(h *hunt.Hunt, subject *swarm.Subject, _ context.CancelFunc) {
	subject.Virtual = true
	calls := []containers.DiskCall{{Name: "fsync", File: "log"}}

	execute := h.Execute
	h.Execute = func(ctx context.Context, file, out string, within time.Duration) (verdict.Result, error) {
		r, err := execute(ctx, file, out, within)
		for _, f := range r.Faults {
			for n, item := range f.Fault.Plan() {
				if step, _ := item.Step(); step.AwaitsDue() {
					round := &f.Chain.Rounds[0]
					round.Traces = append(round.Traces, chain.Trace{Item: n, Calls: calls, Hit: step.Nth == 1})
				}
			}
		}
		return r, err
	}
}

func TestTheNextHuntInheritsTheTriedDiskCalls(t *testing.T) {
	testenv.Long(t)
	first, dir, _ := hunted(t, healthy, withList, withRounds(2*scenariosBeforeRounds), withOneDiskCall)
	if !strings.Contains(first.Page(), "1 of 1 call tried") {
		t.Fatalf("seed 1:\n%s", first.Page())
	}

	continues := func(h *hunt.Hunt, _ *swarm.Subject, _ context.CancelFunc) { h.Earlier = []string{dir} }
	next, _, _ := hunted(t, healthy, withList, withRounds(1), withOneDiskCall, continues)
	if next.Disk.Trials > 0 || next.Disk.FaultsTried != first.Disk.FaultsTried {
		t.Errorf("seed 1: after %v, the next hunt has %v", first.Disk, next.Disk)
	}
}

func TestAHuntWithoutASweepDoesNotLoseTheTriedDiskCalls(t *testing.T) {
	testenv.Long(t)
	onlyPauses := func(_ *hunt.Hunt, subject *swarm.Subject, _ context.CancelFunc) { subject.Only = []string{"pause"} }

	first, firstDir, _ := hunted(t, healthy, withList, withRounds(2*scenariosBeforeRounds), withOneDiskCall)
	_, secondDir, _ := hunted(t, healthy, withList, withRounds(1), withOneDiskCall, onlyPauses, runsAfter(1, firstDir))
	third, _, _ := hunted(t, healthy, withList, withRounds(1), withOneDiskCall, runsAfter(1, secondDir, firstDir))
	if third.Disk.FaultsTried == 0 || third.Disk.FaultsTried != first.Disk.FaultsTried {
		t.Errorf("seed 1: after %v, the third hunt has %v", first.Disk, third.Disk)
	}
}

func TestWhatTheSweepHasLeftOutIsNamedAsNotTried(t *testing.T) {
	testenv.Long(t)
	inRealTime := func(_ *hunt.Hunt, subject *swarm.Subject, _ context.CancelFunc) { subject.Virtual = false }

	for _, c := range []struct {
		runs    int
		backend change
		want    string
	}{
		{1, inRealTime, "Faults at disk calls: these need virtual time"},
		{1, withOneDiskCall, "Not part of any run with a verdict: faults at disk calls"},
		{scenariosBeforeRounds + 10, withOneDiskCall, "Remaining faults at disk calls: "},
	} {
		s, _, _ := hunted(t, healthy, withList, withRounds(c.runs), c.backend)
		_, notTried, _ := strings.Cut(s.Page(), "## What was not covered")
		if !strings.Contains(notTried, c.want) {
			t.Errorf("seed 1, after %d runs: the section lacks %q:%s", c.runs, c.want, notTried)
		}
	}
}
