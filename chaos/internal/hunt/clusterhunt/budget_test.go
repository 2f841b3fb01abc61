package clusterhunt

import (
	"context"
	"strings"
	"testing"
	"time"

	"raftlab/chaos/internal/child"
	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/generate/ledger"
	"raftlab/chaos/internal/generate/swarm"
	"raftlab/chaos/internal/hunt"
	"raftlab/chaos/internal/hunt/huntlist"
	"raftlab/chaos/internal/hunt/summary"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/record/liveness"
	"raftlab/internal/testenv"
)

// burning gives a hunt in virtual time 100 CPU seconds. The run with this number computes until it is interrupted, or if it is deaf until
// it is killed. So do the later ones, up to `last`.
func burning(first, last int, deaf bool) func(*hunt.Hunt, *swarm.Subject, context.CancelFunc) {
	return func(h *hunt.Hunt, subject *swarm.Subject, _ context.CancelFunc) {
		subject.Virtual = true
		h.CPU = 100 * time.Second
		h.Parallel = 1
		h.Until = huntlist.UntilList
		h.UntilFail = true

		usual := h.Execute
		number := 0
		h.Execute = func(ctx context.Context, file, out string, within time.Duration) (verdict.Result, error) {
			number++
			burns := first <= number && number <= last
			for began := time.Now(); burns && (deaf || ctx.Err() == nil); {
				time.Sleep(child.MeterInterval)
				burns = !child.MeterOf(ctx)(time.Since(began))
			}
			return usual(ctx, file, out, within)
		}
	}
}

func TestAHuntExceedsItsCPUTimeByAtMostATenth(t *testing.T) {
	testenv.Long(t)
	for name, store := range map[string]system{"search": healthy, "examining": failsUnder(fault.PowerCut, "availability")} {
		for _, deaf := range []bool{false, true} {
			s, _, err := hunted(t, store, withList, burning(3, 1000, deaf))
			if spent := s.CPU.Spent(); err != nil || spent < 100*time.Second || spent > 110*time.Second {
				t.Errorf("seed 1, %s, deaf %t: the hunt used %v of 100 s (error %v)", name, deaf, spent, err)
			}
		}
	}
}

func TestAnExpensiveRunIsEndedAndNamedAndTheListGoesOn(t *testing.T) {
	s, _, _ := hunted(t, healthy, withList, burning(2, 2, false))
	cells := s.Scenarios.Cells
	named := strings.HasPrefix(cells[0].Evidence, "too expensive and was stopped after 25s")
	if !named || len(huntlist.WithStatus(cells, ledger.Passed)) != len(cells)-1 {
		t.Errorf("seed 1:\n%s", s.Page())
	}
}

func TestAHuntWithOnlyExpensiveRunsSaysSo(t *testing.T) {
	s, _, _ := hunted(t, healthy, withList, burning(2, 1000, false))
	if s.Verdict != verdict.Unknown || !strings.Contains(s.Reason, "too expensive") {
		t.Errorf("seed 1: got %s: %s", s.Verdict, s.Reason)
	}
}

func TestOnlyTheFirstOutlierAfterManyCheapRunsGetsMoreTime(t *testing.T) {
	longer := func(h *hunt.Hunt, _ *swarm.Subject, _ context.CancelFunc) {
		h.CPU = time.Hour
		h.Deadline = time.Now().Add(time.Hour)
	}
	s, _, _ := hunted(t, healthy, withList, burning(20, 21, false), longer)

	page := s.Page()
	if !strings.Contains(page, "stopped after 6m") || !strings.Contains(page, "stopped after 2m") {
		t.Errorf("seed 1:\n%s", page)
	}
}

func TestAHuntThatSpendsMostOfItsBudgetWithoutAVerdictIsUnknown(t *testing.T) {
	testenv.Long(t)
	cheapRuns := func(h *hunt.Hunt, _ *swarm.Subject, _ context.CancelFunc) {
		usual := h.Execute
		h.Execute = func(ctx context.Context, file, out string, within time.Duration) (verdict.Result, error) {
			if ctx.Err() == nil {
				child.MeterOf(ctx)(time.Second)
			}
			return usual(ctx, file, out, within)
		}
	}

	for expensive, want := range map[int]verdict.Verdict{2: verdict.Pass, 20: verdict.Unknown} { // they get 25 and 75 of the 100 s
		s, _, _ := hunted(t, healthy, withList, cheapRuns, burning(expensive, expensive, false))
		if s.Verdict != want {
			t.Errorf("seed 1: with the expensive run %d, got %s, want %s: %s", expensive, s.Verdict, want, s.Reason)
		}
	}
}

func TestASingleRunWithALivelockPreventsAPass(t *testing.T) {
	flood := &liveness.Flood{Messages: 50_000}
	for _, want := range []verdict.Verdict{verdict.Fail, verdict.Unknown} {
		s, _, _ := hunted(t, healthy, func(h *hunt.Hunt, subject *swarm.Subject, _ context.CancelFunc) {
			subject.Virtual = true
			h.Parallel = 1
			h.Runs = 8

			number := 0
			h.Execute = func(ctx context.Context, file, out string, within time.Duration) (verdict.Result, error) {
				r, err := system(healthy).execute(ctx, file, out, within)
				number++
				if number != 3 {
					return r, err
				}

				r.Verdict = want
				r.Checks = []verdict.Check{{Name: "availability", Verdict: want}}
				if want == verdict.Fail {
					r.Stalls = []liveness.Stall{{Check: "availability", Symptom: liveness.NoCommit, Flood: flood}}
				} else {
					r.UnprovenFlood = flood
				}
				return r, err
			}
		})
		if s.Verdict != want {
			t.Errorf("seed 1: got %s, want %s: %s", s.Verdict, want, s.Reason)
		}
	}
}

func TestAnExpensiveFindingLeavesTimeToShrinkALaterStorm(t *testing.T) {
	for name, c := range map[string]struct {
		all, own time.Duration // seconds of examining, of which one part has 100
		actions  int
		want     bool
	}{
		"a cheap finding":                {all: 90, own: 10, want: true},
		"an expensive finding":           {all: 70, own: 70},
		"a finding after the first part": {all: 100},
		"a storm after the first part":   {all: 100, actions: 50, want: true},
		"a storm after the second part":  {all: 200, actions: 50},
	} {
		s := &searcher{State: &hunt.State{}}
		s.Space = &swarm.Space{}
		s.Space.Virtual = true
		s.CPU = examiningParts * 100 * time.Second
		s.Workers = 1
		s.Deadline = s.Began.Add(time.Hour)
		s.Summary.CPU.Examining = c.all * time.Second

		v := &Variant{Finding: summary.Finding{OfCluster: summary.OfCluster{StormActions: c.actions}}, cpu: c.own * time.Second}
		s.found.Findings = []*variantGroup{{Variants: []*Variant{v}}}
		if got := s.affordsSmaller(v, cost{cpu: time.Second, clock: time.Second}); got != c.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}
