package clusterhunt

import (
	"context"
	"fmt"
	"maps"
	"regexp"
	"strings"
	"testing"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/fault/chain"
	"raftlab/chaos/internal/generate/ledger"
	"raftlab/chaos/internal/generate/scenarios"
	"raftlab/chaos/internal/generate/swarm"
	"raftlab/chaos/internal/hunt"
	"raftlab/chaos/internal/hunt/huntlist"
	"raftlab/chaos/internal/hunt/summary"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/schedule"
	"raftlab/internal/testenv"
)

// withList lets all scenarios fit, and runs one at a time until the list is done.
func withList(h *hunt.Hunt, subject *swarm.Subject, _ context.CancelFunc) {
	subject.Only = nil
	subject.Virtual = true
	h.Shard = summary.Shard{}
	h.Parallel = 1
	h.Until = huntlist.UntilList
	h.Deadline = time.Now().Add(time.Hour)
}

// scenarioOf returns the name of the scenario that has the faults of a run, or an empty string.
func scenarioOf(run schedule.Schedule) string {
	c := scenarios.Cluster{Nodes: 3, Status: true, Virtual: true, Plans: true, Has: func(fault.Kind) bool { return true }}
	for _, s := range scenarios.All() {
		if fmt.Sprint(s.Schedule(run.Seed, c).Events) == fmt.Sprint(run.Events) {
			return s.Name
		}
	}
	return ""
}

func recording(runs *[]schedule.Schedule) system {
	return func(run schedule.Schedule) verdict.Check {
		*runs = append(*runs, run)
		return verdict.Check{}
	}
}

const figure8 = "figure-8"

// inFigure8 gives the first runs of this scenario a check.
func inFigure8(runs int, check verdict.Check) system {
	return func(run schedule.Schedule) verdict.Check {
		if scenarioOf(run) != figure8 || runs == 0 {
			return verdict.Check{}
		}
		runs--
		return check
	}
}

// missingFigure8 keeps its situation from arising in so many runs.
func missingFigure8(t *testing.T, runs int) change {
	return func(h *hunt.Hunt, _ *swarm.Subject, _ context.CancelFunc) {
		execute := h.Execute
		h.Execute = func(ctx context.Context, file, out string, within time.Duration) (verdict.Result, error) {
			r, err := execute(ctx, file, out, within)
			if scenarioOf(scheduleIn(t, out)) == figure8 && runs > 0 && len(r.Faults) > 0 {
				runs--
				r.Faults[0].Evidence = fault.Evidence{Outcome: fault.Unmet, Says: "n1 never won"}
			}
			return r, err
		}
	}
}

func statusesOf(s summary.Summary) map[string]ledger.Status {
	statuses := map[string]ledger.Status{}
	for _, c := range s.Scenarios.Cells {
		statuses[c.Name()] = c.Status
	}
	return statuses
}

func TestAHuntUntilTheListRunsEachScenarioOnceAndGivesItARowOnThePage(t *testing.T) {
	var runs []schedule.Schedule
	s, _, err := hunted(t, recording(&runs), withList)
	if err != nil || s.Verdict != verdict.Pass || len(runs) != 1+len(scenarios.All()) {
		t.Fatalf("seed 1: %v, after %d runs:\n%s", err, len(runs), s.Page())
	}

	page := s.Page()
	for i, scenario := range scenarios.All() {
		if scenarioOf(runs[i+1]) != scenario.Name || !strings.Contains(page, "| "+scenario.Name+" | passed |") {
			t.Errorf("seed 1: want %s as run %d, and passed in\n%s", scenario.Name, i+1, page)
		}
	}
}

func TestAScenarioThatIsNotReachedGetsASecondTryAfterTheOthers(t *testing.T) {
	testenv.Long(t)
	for misses, want := range map[int]ledger.Status{1: ledger.Passed, 2: ledger.NotReached} {
		var runs []schedule.Schedule
		s, _, _ := hunted(t, recording(&runs), withList, missingFigure8(t, misses))

		retriedLast := len(runs) == 2+len(scenarios.All()) && scenarioOf(runs[len(runs)-1]) == figure8
		saysWhy := strings.Contains(s.Page(), "n1 never won")
		if s.Verdict != verdict.Pass || statusesOf(s)[figure8] != want || !retriedLast || saysWhy != (want == ledger.NotReached) {
			t.Errorf("seed 1, with %d misses and %d runs: want %s in\n%s", misses, len(runs), want, s.Page())
		}
	}
}

func TestTheRowOfAScenarioFollowsWhatBecameOfItsRuns(t *testing.T) {
	testenv.Long(t)
	const always = -1
	wait := verdict.Check{Name: "availability", Verdict: verdict.Fail}
	for name, c := range map[string]struct {
		system system
		want   ledger.Status
	}{
		"a wrong answer":       {inFigure8(1, verdict.Check{Name: "linearizable", Verdict: verdict.Fail}), ledger.Failed},
		"a wait that recurs":   {inFigure8(always, wait), ledger.Failed},
		"a wait that does not": {inFigure8(1, wait), ledger.Suspected},
		"no verdict":           {inFigure8(always, verdict.Check{Name: "linearizable", Verdict: verdict.Unknown}), ledger.NoResult},
	} {
		s, dir, _ := hunted(t, c.system, withList)
		linked := strings.Contains(read(t, dir, summary.IndexFile), `<a href="#finding-1">failed`)
		if statusesOf(s)[figure8] != c.want || linked != (c.want == ledger.Failed) {
			t.Errorf("seed 1, %s: want %s, with a link only to a finding:\n%s", name, c.want, s.Page())
		}
	}
}

func TestAShortHuntPassesAndSaysHowFarItHasCome(t *testing.T) {
	s, _, _ := hunted(t, healthy, withList, func(h *hunt.Hunt, _ *swarm.Subject, _ context.CancelFunc) { h.Runs = 4 })

	all := len(scenarios.All())
	if want := fmt.Sprintf("4 of %d scenarios passed, %d not covered", all, all-4); s.Verdict != verdict.Pass || !strings.Contains(s.Reason, want) {
		t.Errorf("seed 1: %s %s, want PASS with %s", s.Verdict, s.Reason, want)
	}
}

func TestAHuntUntilAnEmptyListGetsItsVerdictFromARandomRun(t *testing.T) {
	s, _, _ := hunted(t, healthy, withList, func(_ *hunt.Hunt, subject *swarm.Subject, _ context.CancelFunc) { subject.Only = []string{"reset"} })
	if s.Verdict != verdict.Pass || s.Ended() != 2 || s.Pace.OutOfTime {
		t.Errorf("seed 1:\n%s", s.Page())
	}
}

func shardsOf(t *testing.T, s system, count int) (dirs []string) {
	for n := range count {
		_, dir, _ := hunted(t, s, withList, func(h *hunt.Hunt, _ *swarm.Subject, _ context.CancelFunc) {
			h.Shard = summary.Shard{Number: n + 1, Count: count}
		})
		dirs = append(dirs, dir)
	}
	return dirs
}

func TestMergedShardsEqualOneHunt(t *testing.T) {
	testenv.Long(t)
	broken := failsUnder(fault.Chain, "linearizable")
	whole, _, _ := hunted(t, broken, withList)

	merged, err := summary.Merge(shardsOf(t, broken, 3), t.TempDir())
	if err != nil || len(merged.Findings) != 1 || merged.Ended() != whole.Ended()+2 || !maps.Equal(statusesOf(merged), statusesOf(whole)) {
		t.Errorf("seed 1: %v:\n%s\none hunt has\n%s", err, merged.Page(), whole.Page())
	}
}

func TestAMissingShardIsUnknown(t *testing.T) {
	s, err := summary.Merge(shardsOf(t, healthy, 2)[:1], t.TempDir())
	if err != nil || s.Verdict != verdict.Unknown || !strings.Contains(s.Reason, "shard 2/2") {
		t.Errorf("seed 1: %s %s, with the error %v", s.Verdict, s.Reason, err)
	}
}

func TestASystemWithoutElectionsWaitsForThemOnlyOnce(t *testing.T) {
	for _, reigns := range [][]chain.Reign{{{Leader: "n1"}, {}}, nil} { // no second leader, or not even a first
		chains := 0
		s, _, _ := hunted(t, healthy, withList, func(h *hunt.Hunt, _ *swarm.Subject, _ context.CancelFunc) {
			h.Execute = func(ctx context.Context, file, out string, within time.Duration) (verdict.Result, error) {
				r, err := system(healthy).execute(ctx, file, out, within)
				if has(scheduleIn(t, out), fault.Chain) {
					chains++
					r.Faults[0].Evidence.Outcome = fault.Unmet
					r.Faults[0].Chain = &chain.Record{Rounds: []chain.Round{{Reigns: reigns}}}
				}
				return r, err
			}
		})
		saysWhy := strings.Contains(s.Reason, "inconclusive") && strings.Contains(s.Reason, "no election")
		if s.Verdict != verdict.Unknown || !saysWhy || chains != 1 || statusesOf(s)[figure8] != ledger.NotReached {
			t.Errorf("seed 1, after %d chains:\n%s", chains, s.Page())
		}
	}
}

func TestARowHasItsTimeWithoutAWriteAndItsWarningInEachResult(t *testing.T) {
	s, dir, _ := hunted(t, healthy, withList, func(h *hunt.Hunt, _ *swarm.Subject, _ context.CancelFunc) {
		h.Execute = func(ctx context.Context, file, out string, within time.Duration) (verdict.Result, error) {
			r, err := system(healthy).execute(ctx, file, out, within)
			if has(scheduleIn(t, out), fault.OneWay) {
				r.WithoutWrite = 12300 * time.Millisecond
				r.Warnings = []string{"use PreVote"}
			}
			return r, err
		}
	})

	var said strings.Builder
	s.Print(&said, dir)
	ofSubject := regexp.MustCompile(`(?s)\nwarning [^\n]*use PreVote.*liveness +12\.3 s +\d+ passed \(4 with a warning\)`)
	ofScenario := regexp.MustCompile(`leader-cannot-send.*passed.*12\.3 s.*warning: use PreVote`)
	for text, row := range map[string]*regexp.Regexp{said.String(): ofSubject, s.Page(): ofScenario, read(t, dir, summary.IndexFile): ofScenario} {
		if !row.MatchString(text) || !strings.Contains(text, "; 1 warning") {
			t.Errorf("seed 1: want %s, and one warning in the verdict:\n%s", row, text)
		}
	}
	if !strings.Contains(read(t, dir, summary.DataFile), `"without_write_ns": 12300000000`) {
		t.Errorf("seed 1: %s lacks the time", summary.DataFile)
	}
}

func TestTheLastLineCountsTheUnfitScenariosAndSaysWhatTheyNeed(t *testing.T) {
	s, _, _ := hunted(t, healthy, withList, func(_ *hunt.Hunt, subject *swarm.Subject, _ context.CancelFunc) { subject.Leader = false })

	want := fmt.Sprintf("%d more cannot run here (needs a status", len(scenarios.All())-len(s.Scenarios.Cells))
	if !strings.Contains(s.Reason, want) {
		t.Errorf("seed 1: got %q, want %q", s.Reason, want)
	}
}
