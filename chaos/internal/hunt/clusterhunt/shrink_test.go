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
	"raftlab/chaos/internal/hunt/summary"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/schedule"
	"raftlab/internal/testenv"
	"raftlab/linearizability"
)

// timedBug imitates a system in virtual time. Its faults are a second apart, and a run with at least two shows a wrong answer just after
// the second has begun. It collects the schedules.
type timedBug struct {
	runs     []schedule.Schedule
	complete bool   // the bug needs all lines of the first failed schedule, as if the lab looked ahead
	after    func() // is called after each run
}

func (b *timedBug) configure(h *hunt.Hunt, subject *swarm.Subject, _ context.CancelFunc) {
	subject.Virtual, subject.Only, h.Parallel, h.Runs = true, []string{"crash"}, 1, 1
	h.Execute = func(ctx context.Context, file, out string, _ time.Duration) (verdict.Result, error) {
		r, err := system(func(run schedule.Schedule) verdict.Check {
			b.runs = append(b.runs, run)
			if len(aimedIn(run)) < 2 || b.complete && len(run.Events) < len(b.runs[1].Events) {
				return verdict.Check{}
			}
			return verdict.Check{Name: "linearizable", Verdict: verdict.Fail}
		}).execute(ctx, file, out, 0)
		for i := range r.Faults {
			at := time.Duration(i+1) * time.Second
			r.Faults[i].From, r.Faults[i].InForce, r.Faults[i].To, r.Faults[i].HealedAt = at, at, at, at
		}
		if r.Verdict == verdict.Fail {
			second := aimedIn(b.runs[len(b.runs)-1])[1]
			r.Moments = []verdict.Moment{{Check: "linearizable", At: r.Faults[second].From + time.Millisecond}}
		}
		if b.after != nil {
			b.after()
		}
		r.Interrupted = ctx.Err() != nil
		return r, err
	}
}

// withTimeToShrink is for a test of the long shrinking, which a short hunt does not begin.
func withTimeToShrink(h *hunt.Hunt, _ *swarm.Subject, _ context.CancelFunc) {
	h.Deadline = time.Now().Add(time.Hour)
}

func aimedIn(run schedule.Schedule) (positions []int) {
	for i, e := range run.Events {
		if e.Fault.Kind == fault.Crash {
			positions = append(positions, i)
		}
	}
	return positions
}

func TestTheFirstTryIsCutAtTheViolationAndProvesTheRepeat(t *testing.T) {
	var bug timedBug
	s, _, err := hunted(t, healthy, bug.configure, withTimeToShrink)
	if err != nil || len(s.Findings) != 1 || len(aimedIn(bug.runs[1])) <= 2 {
		t.Fatalf("want one finding in a run with more than two crashes (error %v):\n%s", err, s.Page())
	}
	if f := s.Findings[0]; len(aimedIn(bug.runs[2])) != 2 || !f.Exact || f.Tries != 1 || s.Shrinks != (summary.Shrinks{Begun: 1, Finished: 1}) {
		t.Errorf("%+v; %s The first try was:\n%s", s.Shrinks, f.Evidence(), bug.runs[2])
	}
	for i, run := range bug.runs[1:] {
		if run.Limit == 0 || slices.ContainsFunc(bug.runs[:i+1], func(o schedule.Schedule) bool { return o.String() == run.String() }) {
			t.Errorf("this run has no limit, or was started twice:\n%s", run)
		}
	}
}

func TestALimitCutsARunThatDiffersWithoutItsLaterLines(t *testing.T) {
	bug := timedBug{complete: true}
	s, _, _ := hunted(t, healthy, bug.configure)
	if f := s.Findings[0]; !f.Exact || scheduleIn(t, f.Dir).Limit >= bug.runs[1].End {
		t.Errorf("want a limit at the violation: %s\n%s", f.Evidence(), f.Schedule)
	}
}

func TestASmallerRunThatHadFailedAtTheEndOfTheHuntIsKept(t *testing.T) {
	var bug timedBug
	s, _, _ := hunted(t, healthy, bug.configure, func(_ *hunt.Hunt, _ *swarm.Subject, interrupt context.CancelFunc) {
		bug.after = func() {
			if len(bug.runs) == 3 {
				interrupt()
			}
		}
	})
	if f := s.Findings[0]; strings.Count(f.Schedule, " kill ") != 2 || !f.ShrinkingCut || s.Shrinks != (summary.Shrinks{Begun: 1, Finished: 0}) {
		t.Errorf("want the interrupted run with two crashes, and no finished shrink: %+v; %s\n%s", s.Shrinks, f.Evidence(), f.Schedule)
	}
}

func TestAHuntThatEndsWithItsFindingMaySpendItsTimeOnShrinking(t *testing.T) {
	for _, untilFail := range []bool{false, true} {
		var bug timedBug
		s, _, _ := hunted(t, healthy, bug.configure, func(h *hunt.Hunt, _ *swarm.Subject, _ context.CancelFunc) {
			h.UntilFail = untilFail
			bug.after = func() { time.Sleep(time.Until(h.Deadline) / 10) } // in the bubble
		})
		if finished := s.Shrinks.Finished == 1; finished != untilFail {
			t.Errorf("seed 1, with UntilFail %t: the shrinks are %+v", untilFail, s.Shrinks)
		}
	}
}

func TestShrinkingLeavesMostOfTheTimeToTheSearch(t *testing.T) {
	testenv.Long(t)
	// Each drawn run has a violation of its own, which no smaller run shows. So each gets the run without faults, which is never refused.
	var faultless atomic.Int64
	s, _, _ := hunted(t, func(run schedule.Schedule) (c verdict.Check) {
		if len(run.Events) == 0 {
			faultless.Add(int64(run.End))
		} else if run.Limit == swarm.LimitOf(run, 0) {
			c = verdict.Check{Name: run.String(), Verdict: verdict.Fail}
		}
		return c
	}, inVirtualTime, func(_ *hunt.Hunt, subject *swarm.Subject, _ context.CancelFunc) {
		subject.Only = []string{"crash", "partition", "pause"} // a power cut has a further cheap try
	})

	share := func(d time.Duration) float64 { return 100 * d.Seconds() / (2 * s.Took.Seconds()) }
	all := share(s.ExaminingTook)
	if long := all - share(time.Duration(faultless.Load())); long > 15 || all < 10 {
		t.Errorf("examining took %.0f %% of the time (want 10 or more), and %.0f %% without the cheap tries (want 15 or less)", all, long)
	}
}

func TestOnlyDifferentReplicasInSmallerRunsStayWithTheirFinding(t *testing.T) {
	for check, want := range map[string]int{"converged": 1, verdict.PanicsCheck: 2} {
		var bug timedBug
		s, _, _ := hunted(t, healthy, bug.configure, func(h *hunt.Hunt, _ *swarm.Subject, _ context.CancelFunc) {
			execute := h.Execute
			h.Execute = func(ctx context.Context, file, out string, within time.Duration) (verdict.Result, error) {
				r, err := execute(ctx, file, out, within)
				if r.Verdict == verdict.Fail && len(bug.runs) > 2 {
					r.Checks = append(r.Checks, verdict.Check{Name: check, Verdict: verdict.Fail, Reason: "n2 is odd"})
				}
				return r, err
			}
		})
		if len(s.Findings) != want || !strings.Contains(s.Page(), "n2 is odd") {
			t.Errorf("seed 1: with %q, want %d findings:\n%s", check, want, s.Page())
		}
	}
}

// returningWrites turns a timedBug into one that loses a write. A third crash brings the write back, so that only the replicas differ.
// `answer` returns the operation that shows the violation.
func returningWrites(answer func(failedRuns int) int64) change {
	return func(h *hunt.Hunt, _ *swarm.Subject, _ context.CancelFunc) {
		execute := h.Execute
		failedRuns := 0
		h.Runs = 3

		h.Execute = func(ctx context.Context, file, out string, within time.Duration) (verdict.Result, error) {
			r, err := execute(ctx, file, out, within)
			if r.Verdict != verdict.Fail {
				return r, err
			}

			failedRuns++
			r.Moments[0].Operations = []int64{answer(failedRuns)}
			r.Checks = append(r.Checks, verdict.Check{Name: verdict.CopiesCheck, Verdict: verdict.Fail})

			crashes := slices.DeleteFunc(slices.Clone(r.Faults), func(f fault.Record) bool { return f.Fault.Kind != fault.Crash })
			if len(crashes) == 2 {
				r.Missed.Lost = []string{"k1"}
			}
			return r, err
		}
	}
}

func TestAViolationThatIsALossWithoutItsLaterFaultsIsNoSecondFinding(t *testing.T) {
	var bug timedBug
	s, _, _ := hunted(t, healthy, bug.configure, withTimeToShrink, returningWrites(func(int) int64 { return 1 }))
	if len(s.Findings) != 1 || s.Findings[0].Symptom != "linearizable: lost-write" || s.Findings[0].Runs < 3 {
		t.Errorf("seed 1: want one finding of lost writes that counts all three runs:\n%s", s.Page())
	}
}

func TestALossAfterAnotherViolationExplainsNoDifferentReplicas(t *testing.T) {
	var bug timedBug
	s, _, _ := hunted(t, healthy, bug.configure, returningWrites(func(failedRuns int) int64 { return int64(failedRuns) }))
	if len(s.Findings) != 2 {
		t.Errorf("seed 1: want two findings:\n%s", s.Page())
	}
}

func TestAFindingWithoutFaultsKeepsOnlyTheSettingThatItNeeds(t *testing.T) {
	s, _, _ := hunted(t, func(run schedule.Schedule) (c verdict.Check) {
		if slices.Contains(run.Settings, "--b") {
			c = verdict.Check{Name: "linearizable", Verdict: verdict.Fail}
		}
		return c
	}, func(h *hunt.Hunt, subject *swarm.Subject, _ context.CancelFunc) {
		subject.Virtual, h.Parallel, h.UntilFail = true, 1, true
		subject.Alternatives = [][]string{{"--a"}, {"--b"}, {"--c"}, {"--d"}}
	})
	if f := s.Findings[0]; len(scheduleIn(t, f.FirstDir).Settings) < 2 || !slices.Equal(f.With, []string{"the setting --b"}) {
		t.Errorf("seed 1: the settings %q were shrunk to %q", scheduleIn(t, f.FirstDir).Settings, f.With)
	}
}

func scheduleIn(t *testing.T, dir string) schedule.Schedule {
	t.Helper()
	run, err := schedule.ParseSchedule(strings.NewReader(read(t, dir, hunt.ScheduleFile)))
	if err != nil {
		t.Fatal(err)
	}
	return run
}

func scheduleOf(t *testing.T, lines ...string) schedule.Schedule {
	t.Helper()
	run, err := schedule.ParseSchedule(strings.NewReader(strings.Join(lines, "\n") + "\nend 9s"))
	if err != nil {
		t.Fatal(err)
	}
	return run
}

func TestARunInWhichOnlyTheClosingRestartHadAnEffectIsNoTry(t *testing.T) {
	o := &hunt.Outcome{Run: scheduleOf(t, "at 1s pause n1 for 1s", "at 5s crash all if=recovered for 1s")}
	o.Verdict = verdict.Unknown
	o.Counts.OK = 1
	o.Checks = []verdict.Check{{Name: "every fault proven", Verdict: verdict.Unknown}}

	for strike, want := range map[fault.Outcome]bool{fault.Verified: true, fault.Skipped: false} {
		o.Faults = []fault.Record{
			{Number: 1, Fault: o.Run.Events[0].Fault, Evidence: fault.Evidence{Outcome: strike}},
			{Number: 2, Fault: o.Run.Events[1].Fault, Evidence: fault.Evidence{Outcome: fault.Verified}},
		}
		if got := o.Tests(nil); got != want {
			t.Errorf("with a strike that is %s, the run is a try: %v", strike, got)
		}
	}
}

func TestShrinkingDoesNotTurnALostWriteIntoAMissedOne(t *testing.T) {
	missed := linearizability.KeyReport{Verdict: verdict.Fail, Explanation: &linearizability.Explanation{Pattern: linearizability.LostWrite}}
	var bug timedBug
	s, _, _ := hunted(t, healthy, bug.configure, func(h *hunt.Hunt, _ *swarm.Subject, _ context.CancelFunc) {
		execute := h.Execute
		h.Execute = func(ctx context.Context, file, out string, within time.Duration) (verdict.Result, error) {
			r, err := execute(ctx, file, out, within)
			if r.Verdict == verdict.Fail {
				r.Linearizable.Keys = []linearizability.KeyReport{missed}
			}
			if len(aimedIn(bug.runs[len(bug.runs)-1])) >= 3 {
				r.Missed.Lost = []string{"k1"}
			}
			return r, err
		}
	})

	if len(s.Findings) != 1 || strings.Count(s.Findings[0].Schedule, " kill ") < 3 {
		t.Errorf("seed 1: want one finding with the three crashes that lose a write:\n%s", s.Page())
	}
}

func TestABusyMachineTakesNothingFromTheCPUTimeForShrinking(t *testing.T) {
	s := &searcher{State: &hunt.State{Hunt: hunt.Hunt{CPU: 70 * time.Second, Deadline: time.Now().Add(time.Hour)}, Began: time.Now(), Workers: 1}}
	for cpu, want := range map[time.Duration]bool{5 * time.Second: true, 15 * time.Second: false} {
		if got := s.affords(costOf(&hunt.Outcome{CPU: cpu, Elapsed: 40 * time.Second})); got != want {
			t.Errorf("the hunt affords a run with %v of CPU time: %t", cpu, got)
		}
	}
}
