package clusterhunt

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/generate/swarm"
	"raftlab/chaos/internal/hunt"
	"raftlab/chaos/internal/hunt/huntlist"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/schedule"
	"raftlab/internal/testenv"
)

// runsOfList hunts until the end of a short list, and returns how many runs that took. It gives up after runsMax.
func runsOfList(t *testing.T, s system, changes ...func(*hunt.Hunt, *swarm.Subject, context.CancelFunc)) int32 {
	var runs atomic.Int32
	untilList := func(h *hunt.Hunt, subject *swarm.Subject, cancel context.CancelFunc) {
		subject.Virtual = true
		subject.Only = []string{"crash", "power-cut"}
		h.Until = huntlist.UntilList
		h.Deadline = time.Now().Add(24 * time.Hour)

		execute := h.Execute
		h.Execute = func(ctx context.Context, file, out string, within time.Duration) (verdict.Result, error) {
			if runs.Add(1) == runsMax {
				cancel()
			}
			return execute(ctx, file, out, within)
		}
	}

	_, _, err := hunted(t, s, append(changes, withList, untilList)...)
	if err != nil {
		t.Fatal(err)
	}
	return runs.Load()
}

const runsMax = 300

func TestTheFirstRunBeginsNoSecondVariantAfterShrinkingHasReplacedItsFault(t *testing.T) {
	failsAtRestart := func(run schedule.Schedule) (c verdict.Check) {
		if has(run, fault.PowerCut) || has(run, fault.Crash) {
			c = verdict.Check{Name: "converged", Verdict: verdict.Fail}
		}
		return c
	}

	var said []string
	runsOfList(t, failsAtRestart, func(h *hunt.Hunt, _ *swarm.Subject, _ context.CancelFunc) {
		h.UntilFail = true // so that no other scenario runs before the shrinking
		h.Parallel = 1
		h.Say = func(line string) { said = append(said, line) }
	})

	text := strings.Join(said, "\n")
	untilShrunk, _, wasShrunk := strings.Cut(text, "violation 1 reproduced")
	if !wasShrunk || strings.Contains(untilShrunk, "a variant of") {
		t.Errorf("seed 1: the hunt said:\n%s", text)
	}
}

func TestAHuntEndsAlthoughEachRepetitionFailsInANewWay(t *testing.T) {
	testenv.Long(t)
	var failures atomic.Int32
	var failingSeed atomic.Uint64
	runs := runsOfList(t, func(run schedule.Schedule) (c verdict.Check) {
		if len(run.Events) > 0 {
			failingSeed.CompareAndSwap(0, run.Seed)
		}
		if len(run.Events) > 0 && run.Seed == failingSeed.Load() {
			c = verdict.Check{Name: fmt.Sprint("wait ", failures.Add(1)), Class: verdict.Recovery, Verdict: verdict.Fail}
		}
		return c
	})

	if runs >= runsMax || failures.Load() < generationsMax {
		t.Errorf("the hunt had %d runs, of which %d failed", runs, failures.Load())
	}
}

func TestAHuntEndsAlthoughAnotherProgramInterruptsEachRun(t *testing.T) {
	runs := runsOfList(t, healthy, func(h *hunt.Hunt, _ *swarm.Subject, _ context.CancelFunc) {
		execute := h.Execute
		h.Execute = func(ctx context.Context, file, out string, within time.Duration) (verdict.Result, error) {
			r, err := execute(ctx, file, out, within)
			if len(r.Faults) > 0 {
				r.Verdict = verdict.Unknown
				r.Interrupted = true
			}
			return r, err
		}
	})

	if runs >= runsMax {
		t.Errorf("the hunt had %d runs", runs)
	}
}
