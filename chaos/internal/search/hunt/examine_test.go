package hunt

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"raftlab/chaos/fault"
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

// examinedRuns lets a hunt in virtual time examine these runs, and returns it with the schedules that it has executed for that.
func examinedRuns(t *testing.T, fails system, texts ...string) (s *state, executed []schedule.Schedule) {
	hunted(t, healthy, func(h *Hunt, _ *swarm.Subject, interrupt context.CancelFunc) {
		defer interrupt()
		s = &state{Hunt: *h, began: time.Now(), space: &swarm.Space{}, progress: startProgress(*h)}
		s.Runs = 1 // it draws none
		s.drawn = 1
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
