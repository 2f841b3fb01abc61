package hunt

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"raftlab/chaos/fault"
	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/search/swarm"
	"raftlab/chaos/schedule"
	"raftlab/chaos/verdict"
)

func TestAFindingThatComesFromASettingBlamesNoFaultEvenWithoutTimeForShrinking(t *testing.T) {
	s, _, _ := hunted(t, func(run schedule.Schedule) (c verdict.Check) {
		if slices.Contains(run.Settings, "--b") {
			c = verdict.Check{Name: "linearizable", Verdict: verdict.Fail}
		}
		return c
	}, func(h *Hunt, subject *swarm.Subject, _ context.CancelFunc) {
		subject.Virtual = true
		subject.Alternatives = [][]string{{"--a"}, {"--b"}, {"--c"}}
		h.CPU = time.Second // less than any run needs
	})

	const want = "Finding 1: FAIL of linearizable, even without faults, with the setting --b"
	if len(s.Findings) != 1 || s.Findings[0].title() != want || len(s.Findings[0].Variants) > 0 {
		t.Errorf("seed 1: want only %q:\n%s", want, s.page())
	}
}

func TestATitleNamesFaultsOnlyAfterShrinkingHasShownThatTheyAreNeeded(t *testing.T) {
	for cpu, want := range map[time.Duration]string{0: "FAIL of linearizable, under pause", time.Second: "FAIL of linearizable"} {
		s, _, _ := hunted(t, func(run schedule.Schedule) (c verdict.Check) {
			if has(run, fault.Pause) && (len(kindsOf(run)) > 1 || cpu == 0) {
				c = verdict.Check{Name: "linearizable", Verdict: verdict.Fail}
			}
			return c
		}, func(h *Hunt, subject *swarm.Subject, _ context.CancelFunc) {
			subject.Virtual = true
			h.CPU = cpu
			h.Runs = 12
			h.Deadline = time.Now().Add(time.Hour)
		})

		if len(s.Findings) != 1 || s.Findings[0].subject() != want {
			t.Errorf("seed 1, with the CPU time %v: want the title %q:\n%s", cpu, want, s.page())
		}
	}
}

func TestAFindingThatOnlyNeedsTimeBlamesNoFault(t *testing.T) {
	s, _, _ := hunted(t, func(run schedule.Schedule) (c verdict.Check) {
		if run.End > faultlessMax {
			c = verdict.Check{Name: "linearizable", Verdict: verdict.Fail}
		}
		return c
	}, func(h *Hunt, subject *swarm.Subject, _ context.CancelFunc) {
		subject.Virtual = true
		h.UntilFail = true
	})

	if f := s.Findings[0]; len(f.Faults) > 0 {
		t.Errorf("seed 1: the title is %q, with the schedule\n%s", f.title(), f.Schedule)
	}
}

// oneRun is a source with a single run.
type oneRun struct{}

func (oneRun) bound(*outcome, time.Duration)        {}
func (oneRun) seeksCause() bool                     { return false }
func (oneRun) add(*outcome) []string                { return nil }
func (oneRun) guesses(*Finding) []schedule.Schedule { return nil }
func (oneRun) next(time.Duration) (swarm.Run, bool) { return swarm.Run{}, false }

// examinedRuns lets a hunt in virtual time examine these runs, and returns it with the schedules that it has executed for that.
func examinedRuns(t *testing.T, fails system, texts ...string) (s *state, executed []schedule.Schedule) {
	hunted(t, healthy, func(h *Hunt, _ *swarm.Subject, interrupt context.CancelFunc) {
		defer interrupt()
		s = &state{Hunt: *h, began: time.Now(), space: &swarm.Space{}, source: oneRun{}, progress: startProgress(h.Say)}
		defer s.progress.stop()

		s.Dir = t.TempDir()
		s.Deadline = time.Now().Add(24 * time.Hour)
		s.space.Virtual = true
		s.setWorkers(1)
		s.Execute = system(func(run schedule.Schedule) verdict.Check {
			executed = append(executed, run)
			return fails(run)
		}).execute

		ctx, cancel := context.WithDeadline(context.Background(), s.Deadline)
		defer cancel()
		for _, text := range texts {
			run, err := schedule.ParseSchedule(strings.NewReader("seed 1\n" + text))
			if err != nil {
				t.Error(err)
				return
			}
			o := s.execute(ctx, outcome{run: run})
			s.file(o, o.failure, nil)
		}

		executed = nil
		s.search(ctx)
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
	for needed, want := range map[fault.Kind]string{fault.Pause: "under pause", fault.Crash: "under crash of a majority"} {
		s, executed := examinedRuns(t, failsUnder(needed, "linearizable"), run)

		smaller := slices.IndexFunc(executed, func(run schedule.Schedule) bool { return len(run.Events) == 1 || len(run.Events) == 2 })
		if smaller < 0 || has(executed[smaller], fault.Crash) || !strings.HasSuffix(s.summary.Findings[0].title(), want) {
			t.Errorf("want a first try without the restart, and a title with %q; got %q after %v",
				want, s.summary.Findings[0].title(), executed)
		}
	}
}

func TestEachEntryThatFailsAloneShowsFAILAlthoughThereIsOneFinding(t *testing.T) {
	t.Parallel()
	a := newApp()
	a.breaks = func(groups []string, _ time.Duration) bool {
		return slices.Contains(groups, "kill at worker") || slices.Contains(groups, "kill at db")
	}
	s, _ := a.hunt(t, func(h *Hunt, _ *swarm.Subject) { h.Runs = 3 })

	cells := cellsOf(s)
	if len(s.Findings) != 1 || len(s.Findings[0].Variants) != 1 || cells["kill at worker"] != "FAIL" || cells["kill at db"] != "FAIL" {
		t.Errorf("want one finding with a variant, and FAIL for both kills:\n%s", s.page())
	}
}

func TestAStepThatFailsAloneBecomesTheExampleOfAnEarlierFinding(t *testing.T) {
	byClock := &Variant{Safety: true, Faults: []string{"crash"}, Struck: []string{"db"}, After: time.Second, CPU: time.Second, Runs: 1}
	atSteps := &Variant{Safety: true, Faults: []string{string(fault.AtStep)}, Struck: []string{"db"}, Runs: 1}
	atSteps.After = time.Hour
	atSteps.CPU = time.Hour
	atSteps.Unproven = atSteps.Faults

	f := regroup([]*Finding{byClock, atSteps})[0]
	if len(f.Variants) != 1 || f.Faults[0] != "crash" {
		t.Fatalf("want the steps as a variant until one has failed alone, got the example %q", f.title())
	}

	f.Variants[0].Step = &StepStory{Condition: "COMMIT from api to db comes late"}
	f = regroup([]*Finding{f})[0]
	namesStep := strings.HasSuffix(f.title(), " if COMMIT from api to db comes late")
	if !namesStep || f.After != time.Second || f.CPU != time.Second || f.Runs != 2 {
		t.Errorf("got %q, first seen after %v and %v of CPU time, in %d runs", f.title(), f.After, f.CPU, f.Runs)
	}
}

func TestARunWithItsOwnControlGetsNoSecondOne(t *testing.T) {
	for watched, want := range map[time.Duration]int{time.Hour: 0, time.Second: 1} {
		o := afterFaults(hit(fault.Crash, "db", time.Second))
		o.Application.Baseline = &application.Baseline{Watched: watched}
		o.Application.Recoveries[0].Troubles[0].Sign = &application.Sign{Age: time.Minute}

		s := &state{source: control{}}
		if got := len(s.guessesFor(&Variant{first: o})); got != want {
			t.Errorf("after %v without faults, the hunt tries %d controls, want %d", watched, got, want)
		}
	}
}

// control is a source that guesses a run without faults.
type control struct{ source }

func (control) guesses(*Finding) []schedule.Schedule { return []schedule.Schedule{{End: time.Minute}} }

func TestOnlyAnExcuseMakesTheRepetitionOfAnApplicationStopOtherRuns(t *testing.T) {
	for _, overloaded := range []bool{false, true} {
		a := newApp()
		a.breaks = func(groups []string, _ time.Duration) bool {
			return slices.Contains(groups, "kill at api") && slices.Contains(groups, "kill at worker")
		}

		var running atomic.Int64
		var repetitions, alone int
		s, _ := a.hunt(t, func(h *Hunt, _ *swarm.Subject) {
			seen := map[string]bool{}
			h.Parallel = 2
			h.UntilFail = true
			h.Overloaded = func() bool { return overloaded }
			h.Execute = func(ctx context.Context, file, out string, within time.Duration) (verdict.Result, error) {
				running.Add(1)
				defer running.Add(-1)
				text := read(t, "", file)

				r, err := a.execute(ctx, file, out, within)
				if r.Verdict != verdict.Fail {
					return r, err
				}
				r.Checks[0].Class = verdict.Recovery

				a.mu.Lock()
				defer a.mu.Unlock()
				if len(seen) > 0 && repetitions == 0 {
					repetitions++
					alone = int(2 - running.Load())
				}
				seen[text] = true
				return r, err
			}
		})

		if repetitions != 1 || (alone == 1) != overloaded || (s.Verdict == verdict.Fail) == overloaded {
			t.Errorf("overloaded %t: %d of %d repetitions were alone; %s: %s", overloaded, alone, repetitions, s.Verdict, s.Reason)
		}
	}
}

func TestAPageWithManyFindingsStaysShortAndNamesEach(t *testing.T) {
	long := strings.Repeat("words of a reason ", 50)
	var s Summary
	for i := range 10 {
		s.Findings = append(s.Findings, &Finding{
			Number: i + 1, Safety: true, Reason: long, Repeat: fmt.Sprint("raftlab run ", i),
			Schedule: strings.Repeat("at 1s crash n1\n", 40),
			Log:      slices.Repeat([]string{long}, 10), Below: slices.Repeat([]OtherRun{{Reason: long, Dir: "runs/0001"}}, 7),
		})
	}

	page := s.page()
	if len(page) > 15_000 || strings.Count(page, "## Finding") != 10 || strings.Count(page, "raftlab run") != 10 {
		t.Errorf("the page has %d bytes:\n%s", len(page), page)
	}
}

func TestTheFindingsOfAnEarlierReleaseOpenAndAreGroupedAgain(t *testing.T) {
	const saved = `{"findings": [
		{"number": 1, "checks": ["streams"], "symptoms": ["streams: old-gap"], "sequels": ["converged"], "safety": true, "runs": 2,
			"faults": ["crash"], "below": [{"reason": "again", "run": "runs/0009"}]},
		{"number": 2, "checks": ["streams"], "symptoms": ["streams: old-gap"], "safety": true, "runs": 1, "faults": ["pause"]}]}`
	var s Summary
	if err := json.Unmarshal([]byte(saved), &s); err != nil {
		t.Fatal(err)
	}

	s.Findings = regroup(s.Findings)
	wanted := []string{"FAIL of streams, under crash", "in 3 runs", "also failed converged", "A variant under pause", "runs/0009"}
	for _, want := range wanted {
		if page := s.page(); len(s.Findings) != 1 || !strings.Contains(page, want) {
			t.Errorf("want one finding, and %q in\n%s", want, page)
		}
	}
}
