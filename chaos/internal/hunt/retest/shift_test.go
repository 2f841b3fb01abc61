package retest

import (
	"slices"
	"strings"
	"testing"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/fault/chain"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/schedule"
)

// shifted returns the faults that the shifts of a fault try, in a store whose moments have three calls.
func shifted(t *testing.T, text string) (tried []string) {
	t.Helper()
	run, err := schedule.ParseSchedule(strings.NewReader("at 1s " + text + " for 1s\nend 3s\n"))
	if err != nil {
		t.Fatal(err)
	}
	execute := func(run schedule.Schedule, came bool) (result verdict.Result) {
		record := fault.Record{Fault: run.Events[0].Fault}
		if came {
			record.Evidence.Outcome = fault.Verified
		}
		if record.Fault.Kind == fault.Chain {
			record.Chain = &chain.Record{Rounds: []chain.Round{{Met: []bool{came, came}}}}
		}
		result.Faults = []fault.Record{record}
		return result
	}

	for _, shift := range new(Test).Shifts(run, execute(run, true)) {
		shift.Each(1, func(run schedule.Schedule, nth, _ int) (verdict.Result, bool) {
			words := strings.Fields(run.Events[0].Fault.String())
			tried = append(tried, words[len(words)-1])
			return execute(run, nth <= 3), true
		})
	}
	return tried
}

func TestAShiftTriesEachOtherNumberUntilTheMomentHasNoMoreCalls(t *testing.T) {
	for text, want := range map[string]string{
		"crash leader":                       "",
		"crash leader after=fsync":           "nth=2 nth=3 nth=4",
		"power-cut all before=write nth=3":   "nth=1 nth=2 nth=4",
		"chain all plan=cut:c,kill:b@vote-2": "plan=cut:c,kill:b@vote-1 plan=cut:c,kill:b@vote-3 plan=cut:c,kill:b@vote-4",
	} {
		if got := strings.Join(shifted(t, text), " "); got != want {
			t.Errorf("%s: tried %q, want %q", text, got, want)
		}
	}
}

func TestTwoNumbersMoveAloneAndTogether(t *testing.T) {
	tried := shifted(t, "chain all plan=kill:b@vote-1,fail:c@catch-up-2")
	for _, want := range []string{"kill:b@vote-2,fail:c@catch-up-2", "kill:b@vote-1,fail:c@catch-up-3", "kill:b@vote-2,fail:c@catch-up-3"} {
		if !slices.Contains(tried, "plan="+want) {
			t.Errorf("%s is not among %q", want, tried)
		}
	}
}

func TestTheNeededPassesAreKnownBeforeTheFirstTry(t *testing.T) {
	for before, want := range map[Tally]int{{}: 0, {Failed: 1, Tries: 1}: 74, {Failed: 6, Tries: 6}: 5} {
		test := Test{Situations: []Situation{{Before: before}}}
		if got := test.PassesNeeded(); got != want || test.Situations[0].Now.Tries != 0 {
			t.Errorf("after %s: got %d and %+v, want %d", before, got, test, want)
		}
	}
}
