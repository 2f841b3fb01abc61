package clusterhunt

import (
	"context"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/generate/swarm"
	"raftlab/chaos/internal/hunt"
	"raftlab/chaos/internal/hunt/shrinking"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/schedule"
)

func TestAFindingThatComesFromASettingBlamesNoFaultEvenWithoutTimeForShrinking(t *testing.T) {
	s, _, _ := hunted(t, func(run schedule.Schedule) (c verdict.Check) {
		if slices.Contains(run.Settings, "--b") {
			c = verdict.Check{Name: "linearizable", Verdict: verdict.Fail}
		}
		return c
	}, func(h *hunt.Hunt, subject *swarm.Subject, _ context.CancelFunc) {
		subject.Virtual = true
		subject.Alternatives = [][]string{{"--a"}, {"--b"}, {"--c"}}
		h.CPU = time.Second // less than any run needs
	})

	const want = "Finding 1: FAIL of linearizable, even without faults, with the setting --b"
	if len(s.Findings) != 1 || s.Findings[0].Heading() != want || len(s.Findings[0].Variants) > 0 {
		t.Errorf("seed 1: want only %q:\n%s", want, s.Page())
	}
}

func TestATitleNamesFaultsOnlyAfterShrinkingHasShownThatTheyAreNeeded(t *testing.T) {
	for cpu, want := range map[time.Duration]string{0: "FAIL of linearizable, under pause", time.Second: "FAIL of linearizable"} {
		s, _, _ := hunted(t, func(run schedule.Schedule) (c verdict.Check) {
			if has(run, fault.Pause) && (len(hunt.KindsOf(run)) > 1 || cpu == 0) {
				c = verdict.Check{Name: "linearizable", Verdict: verdict.Fail}
			}
			return c
		}, func(h *hunt.Hunt, subject *swarm.Subject, _ context.CancelFunc) {
			subject.Virtual = true
			h.CPU = cpu
			h.Runs = 12
			h.Deadline = time.Now().Add(time.Hour)
		})

		if len(s.Findings) != 1 || s.Findings[0].Subject() != want {
			t.Errorf("seed 1, with the CPU time %v: want the title %q:\n%s", cpu, want, s.Page())
		}
	}
}

func TestAFindingThatOnlyNeedsTimeBlamesNoFault(t *testing.T) {
	s, _, _ := hunted(t, func(run schedule.Schedule) (c verdict.Check) {
		if run.End > shrinking.FaultlessMax {
			c = verdict.Check{Name: "linearizable", Verdict: verdict.Fail}
		}
		return c
	}, func(h *hunt.Hunt, subject *swarm.Subject, _ context.CancelFunc) {
		subject.Virtual = true
		h.UntilFail = true
	})

	if f := s.Findings[0]; len(f.Faults) > 0 {
		t.Errorf("seed 1: the title is %q, with the schedule\n%s", f.Heading(), f.Schedule)
	}
}

// examinedRuns lets a hunt in virtual time examine these runs, and returns it with the schedules that it has executed for that.
func examinedRuns(t *testing.T, fails system, texts ...string) (s *searcher, executed []schedule.Schedule) {
	examine := func(ctx context.Context, shared *hunt.State) error {
		s = &searcher{State: shared}
		s.Runs = 1 // it draws none
		s.Drawn = 1
		s.Space = &swarm.Space{}
		s.Space.Virtual = true

		for _, text := range texts {
			run, err := schedule.ParseSchedule(strings.NewReader("seed 1\n" + text))
			if err != nil {
				return err
			}
			o := s.execute(ctx, hunt.Outcome{Run: run})
			s.file(o, o.Symptoms, nil)
		}

		executed = nil
		s.search(ctx)
		return nil
	}

	recording := func(run schedule.Schedule) verdict.Check {
		executed = append(executed, run)
		return fails(run)
	}
	hunted(t, recording, func(h *hunt.Hunt, _ *swarm.Subject, interrupt context.CancelFunc) {
		defer interrupt()
		h.Parallel = 1
		h.Deadline = time.Now().Add(24 * time.Hour)
		if _, err := h.Conduct(context.Background(), examine); err != nil {
			t.Error(err)
		}
	})
	return s, executed
}

func TestEachFindingIsTriedWithoutFaultsBeforeAnyIsShrunk(t *testing.T) {
	fails := func(run schedule.Schedule) verdict.Check {
		if has(run, fault.Pause) {
			return failsUnder(fault.Pause, "linearizable")(run)
		}
		return failsUnder(fault.Partition, "log order")(run)
	}
	const rest = " n1 for 1s\nat 3s reset n2 for 1s\nend 9s\n"
	_, executed := examinedRuns(t, fails, "at 1s pause"+rest, "at 1s partition"+rest)

	// Without a moment of the violation, the cut only sets a limit.
	uncut := slices.DeleteFunc(executed, func(run schedule.Schedule) bool { return len(run.Events) == 2 && run.End == 9*time.Second })
	if len(uncut) < 3 || len(uncut[0].Events) > 0 || len(uncut[1].Events) > 0 {
		t.Errorf("want two runs without faults, and then smaller runs with faults; got %v", uncut)
	}
}

func TestShrinkingFirstTriesToDropTheLastRestart(t *testing.T) {
	const run = "at 1s pause n1 for 1s\nat 3s reset n2 for 1s\nat 5s crash all for 1s\nend 9s\n"
	for needed, want := range map[fault.Kind]string{fault.Pause: "under pause", fault.Crash: "under kill of a majority"} {
		s, executed := examinedRuns(t, failsUnder(needed, "linearizable"), run)

		smaller := slices.IndexFunc(executed, func(run schedule.Schedule) bool { return len(run.Events) == 1 || len(run.Events) == 2 })
		if smaller < 0 || has(executed[smaller], fault.Crash) || !strings.HasSuffix(s.Summary.Findings[0].Heading(), want) {
			t.Errorf("want a first try without the restart, and a title with %q; got %q after %v",
				want, s.Summary.Findings[0].Heading(), executed)
		}
	}
}

func TestShrinkingReplacesAPowerCutIfACrashSuffices(t *testing.T) {
	for crashSuffices, want := range map[bool]string{true: "", false: "durability"} {
		var seen atomic.Bool
		s, _, _ := hunted(t, func(run schedule.Schedule) (c verdict.Check) {
			if has(run, fault.PowerCut) || crashSuffices && seen.Load() && has(run, fault.Crash) {
				seen.Store(true)
				c = verdict.Check{Name: "linearizable", Verdict: verdict.Fail}
			}
			return c
		}, func(h *hunt.Hunt, subject *swarm.Subject, _ context.CancelFunc) {
			subject.Virtual = true
			subject.Only = []string{"power-cut", "crash"}
			h.UntilFail = true
			h.Parallel = 1
		})

		if len(s.Findings) != 1 || s.Findings[0].Promise != want {
			t.Errorf("seed 1: want one finding that needs the promise %q:\n%s", want, s.Page())
		}
		if strings.Contains(s.Page(), "set not-promised: durability") {
			t.Errorf("seed 1: a few passes with a kill prove nothing, but the page is:\n%s", s.Page())
		}
	}
}
