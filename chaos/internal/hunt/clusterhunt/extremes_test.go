package clusterhunt

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/fault/chain"
	"raftlab/chaos/internal/generate/scope"
	"raftlab/chaos/internal/generate/swarm"
	"raftlab/chaos/internal/hunt"
	"raftlab/chaos/internal/hunt/summary"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/record/promise"
	"raftlab/chaos/schedule"
	"raftlab/internal/testenv"
)

// withBothDisks hunts with power cuts on the usual and on the strict disk, until the first finding.
func withBothDisks(promisesStrict bool) func(*hunt.Hunt, *swarm.Subject, context.CancelFunc) {
	return func(h *hunt.Hunt, subject *swarm.Subject, _ context.CancelFunc) {
		h.UntilFail = true
		subject.Only = []string{"power-cut"}
		subject.Virtual = true
		subject.JournalsNames = true
		subject.PromisesPosixDisks = promisesStrict
	}
}

func TestAFailureThatNeedsTheStrictDiskIsADoubtUnlessItIsPromised(t *testing.T) {
	testenv.Long(t)
	var strictSeed uint64
	needsStrictDisk := func(run schedule.Schedule) bool { return swarm.HasPosixDisk(run) }
	failsOnBothDisks := func(run schedule.Schedule) bool {
		if swarm.HasPosixDisk(run) {
			strictSeed = run.Seed
		}
		return strictSeed != 0 && run.Seed == strictSeed
	}

	for _, c := range []struct {
		name            string
		fails           func(schedule.Schedule) bool
		promised        bool
		want            verdict.Verdict
		doubts, namesIt bool
	}{
		{"not promised", needsStrictDisk, false, verdict.Unknown, true, false},
		{"promised", needsStrictDisk, true, verdict.Fail, false, true},
		{"fails on both disks", failsOnBothDisks, false, verdict.Fail, false, false},
	} {
		store := func(run schedule.Schedule) (failed verdict.Check) {
			if c.fails(run) {
				failed = verdict.Check{Name: "linearizable", Verdict: verdict.Fail, Reason: "a write was lost"}
			}
			return failed
		}
		s, dir, err := hunted(t, store, withList, withRounds(40), withBothDisks(c.promised))

		doubts := strings.Contains(read(t, dir, summary.PageFile), "\nnot-promised: posix-disks\n")
		namesIt := strings.Contains(read(t, dir, "summary.md"), "(names=posix)")
		if err != nil || s.Verdict != c.want || doubts != c.doubts || namesIt != c.namesIt {
			t.Errorf("seed 1, %s: %v: %s: %s; a doubt: %v; the finding names the disk: %v", c.name, err, s.Verdict, s.Reason, doubts, namesIt)
		}
	}
}

func TestAnotherFailureOnTheUsualDiskDoesNotHideThatOfTheStrictDisk(t *testing.T) {
	testenv.Long(t)
	for _, promised := range []bool{false, true} {
		var strictSeed uint64
		store := func(run schedule.Schedule) (failed verdict.Check) {
			switch {
			case swarm.HasPosixDisk(run):
				strictSeed = run.Seed
				failed = verdict.Check{Name: "linearizable", Verdict: verdict.Fail, Reason: "a write was lost"}
			case strictSeed != 0 && run.Seed == strictSeed:
				failed = verdict.Check{Name: verdict.PanicsCheck, Verdict: verdict.Fail, Reason: "a node has panicked"}
			}
			return failed
		}
		s, _, _ := hunted(t, store, withList, withRounds(40), withBothDisks(promised))

		if page := s.Page(); !strings.Contains(page, "a write was lost") || !strings.Contains(page, "a node has panicked") {
			t.Errorf("seed 1, promised: %v; the page lacks one of the two failures:\n%s", promised, page)
		}
	}
}

func TestASystemThatDoesNotPromiseTheStrictDiskNeverGetsIt(t *testing.T) {
	testenv.Long(t)
	isStrictByDefault := func(f fault.Fault) bool { return f.Kind == fault.PowerCut && f.Params["names"] != "journal" }
	store := func(run schedule.Schedule) (failed verdict.Check) {
		if slices.ContainsFunc(run.Planned(), isStrictByDefault) {
			failed = verdict.Check{Name: "linearizable", Verdict: verdict.Fail}
		}
		return failed
	}
	onlyPowerCuts := func(_ *hunt.Hunt, subject *swarm.Subject, _ context.CancelFunc) { subject.Only = []string{"power-cut"} }
	notPromised := func(_ *hunt.Hunt, subject *swarm.Subject, _ context.CancelFunc) {
		subject.NotPromised = scope.Exceptions{promise.PosixDisks}
	}

	first, dir, _ := hunted(t, store, onlyPowerCuts, runsAfter(1))
	next, _, _ := hunted(t, store, onlyPowerCuts, notPromised, withList, withRounds(20), runsAfter(20, dir))
	if first.Verdict != verdict.Fail || next.Verdict != verdict.Pass {
		t.Errorf("seed 1: %s with the promise, and %s without it: %s", first.Verdict, next.Verdict, next.Reason)
	}
}

func TestAShortHuntNamesTheExtremesAsNotTried(t *testing.T) {
	_, dir, _ := hunted(t, healthy, withList, withRounds(1))

	_, notTried, _ := strings.Cut(read(t, dir, "summary.md"), "## What was not covered")
	for _, want := range []string{"Not part of any run with a verdict: SIGTERM with open writes", "shrunk to one voter", "Never generated"} {
		if !strings.Contains(notTried, want) {
			t.Errorf("seed 1: the section lacks %q:%s", want, notTried)
		}
	}
}

func TestAClusterThatRefusesToShrinkHasNotBeenTriedWithOneVoter(t *testing.T) {
	testenv.Long(t)
	const oneVoter = "faults in a cluster that has shrunk to one voter"

	for _, shrinks := range []bool{true, false} {
		s, _, _ := hunted(t, healthy, withList, withRounds(30), func(h *hunt.Hunt, subject *swarm.Subject, _ context.CancelFunc) {
			subject.Only = []string{"leave"}
			subject.Virtual = true

			execute := h.Execute
			h.Execute = func(ctx context.Context, file, out string, within time.Duration) (verdict.Result, error) {
				r, err := execute(ctx, file, out, within)
				for _, f := range r.Faults {
					for n, item := range f.Fault.Plan() {
						step, _ := item.Step()
						f.Chain.Rounds[0].Met[n] = shrinks || step.Does != chain.Remove
					}
				}
				return r, err
			}
		})

		if isTried := s.Extremes[oneVoter] > 0; isTried != shrinks {
			t.Errorf("seed 1, with a cluster that shrinks %v: %v", shrinks, s.Extremes)
		}
	}
}

func TestAClientThatCannotTakeTheValuesOfTheBacklogCostsOnlyTheBacklog(t *testing.T) {
	testenv.Long(t)
	refused := 0
	s, _, _ := hunted(t, healthy, withList, withRounds(30), func(h *hunt.Hunt, _ *swarm.Subject, _ context.CancelFunc) {
		execute := h.Execute
		h.Execute = func(ctx context.Context, file, out string, within time.Duration) (verdict.Result, error) {
			r, err := execute(ctx, file, out, within)
			if strings.Contains(read(t, "", file), "value-size=64KiB") {
				refused++
				r.Faults = nil
				r.Obstacle = record.ClientProgram
			}
			return r, err
		}
	}, func(_ *hunt.Hunt, subject *swarm.Subject, _ context.CancelFunc) { subject.Virtual = true })

	page := s.Page()
	if refused != 1 || !strings.Contains(page, "values of 64 KiB: ") || strings.Contains(page, "many clients") {
		t.Errorf("seed 1: %d runs had such values:\n%s", refused, page)
	}
}

func TestAHuntPassesAfterARunThatHasNotRecoveredOnlyIfADeadlockExplainsIt(t *testing.T) {
	testenv.Long(t)
	for _, isDeadlock := range []bool{true, false} {
		s, _, _ := hunted(t, healthy, withList, withRounds(12), func(h *hunt.Hunt, _ *swarm.Subject, _ context.CancelFunc) {
			execute := h.Execute
			h.Execute = func(ctx context.Context, file, out string, within time.Duration) (verdict.Result, error) {
				r, err := execute(ctx, file, out, within)
				if !strings.Contains(read(t, "", file), fmt.Sprint("seed ", swarm.ExtremesSeed(h.Seed, 0))) || len(r.Faults) == 0 {
					return r, err
				}

				r.Verdict = verdict.Unknown
				r.Checks = []verdict.Check{{Name: "converged", Verdict: verdict.Unknown, Excused: true}}
				if isDeadlock {
					r.Faults[0].Chain.Deadlocks = []chain.Deadlock{{Command: "remove n2"}}
				}
				return r, err
			}
		})

		if passes := s.Verdict == verdict.Pass; passes != isDeadlock || isDeadlock && s.Excused != 1 {
			t.Errorf("seed 1, with a deadlock %v: %s, with %d excused runs: %s", isDeadlock, s.Verdict, s.Excused, s.Reason)
		}
	}
}
