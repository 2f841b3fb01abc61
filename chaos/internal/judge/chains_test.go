package judge

import (
	"slices"
	"strings"
	"testing"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/fault/chain"
	"raftlab/chaos/internal/judge/checklist"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/internal/harness/control"
)

// inChain makes the faults so far the parts of a chain.
func (c *cluster) inChain(spans ...chain.Span) *cluster {
	parts := c.Faults
	for i := range parts {
		parts[i].Number = 1
		parts[i].Place.Round = 1
	}

	c.Faults = nil
	c.chain(spans...).Faults[0].Parts = parts
	return c
}

func (c *cluster) inStorm() *cluster {
	c.inChain().Faults[0].Chain.Rounds = []chain.Round{{Storms: []control.Interval{troubled}}}
	return c
}

func TestAnOutageInAStormIsMeasuredAndWarnsOnlyWithAMajority(t *testing.T) {
	for text, warnings := range map[string]int{"one-way n1 direction=in": 1, "crash n3": 1, "crash n2,n3": 0} {
		r, c := healthy(t).inject(text).inStorm().refuseWrites().judged()
		if c.Verdict != verdict.Pass || r.WithoutWrite < 39*time.Second || len(r.Warnings) != warnings {
			t.Errorf("%s: got %s, %v and %q; want PASS, the whole outage and %d warnings", text, c.Verdict, r.WithoutWrite, r.Warnings, warnings)
		}
	}
}

func TestAStoreThatServesInAStormGetsNoWarning(t *testing.T) {
	r, _ := healthy(t).inject("crash n3").inStorm().judged()
	if len(r.Warnings) > 0 {
		t.Errorf("got %q", r.Warnings)
	}
}

func TestAnOutageThatOutlastsAStormFails(t *testing.T) {
	run := healthy(t).inject("crash n3").inStorm().refuseWrites()
	run.Faults[0].To = 32 * time.Second

	_, c := run.judged()
	if c.Verdict != verdict.Fail {
		t.Errorf("got %+v", c)
	}
}

func TestALeaderThatAStormCutsOffIsNoLeader(t *testing.T) {
	for text, want := range map[string]time.Duration{"partition n1": 40 * time.Second, "partition n2": 0} {
		r, _ := healthy(t).inject(text).inStorm().judged()
		if r.Leaderless != want {
			t.Errorf("%s: got %v, want %v", text, r.Leaderless, want)
		}
	}
}

func TestTheFaultOfAChainExcusesWhatItsLineDoes(t *testing.T) {
	for size, want := range map[int]verdict.Verdict{100: verdict.Fail, 64 << 10: verdict.Unknown} {
		run := healthy(t).inject("bandwidth n1").inChain(chain.Span{}).refuseWrites()
		run.Options = map[string]any{"value_size": size}

		_, c := run.judged()
		if c.Verdict != want {
			t.Errorf("values of %d bytes: want %s, got %+v", size, want, c)
		}
	}
}

func TestEachCountHasTheFaultsOfAChain(t *testing.T) {
	run := healthy(t).inject("crash n3").inject("delay n2").inject("loss n2").inStorm()
	run.Faults[0].Parts[2].Evidence.Outcome = fault.Unmet
	r, _ := run.judged()
	r.Verdict = verdict.Pass
	r.Conclude(true)

	for _, text := range []string{r.Reason, verdictOf(r, checklist.Proven).Looked, verdictOf(r, checklist.Coverage).Looked} {
		if !strings.Contains(text, "2 faults") {
			t.Errorf("got %q, want 2 faults", text)
		}
	}
	if !slices.Contains(r.Caveats(), "1 of 3 faults had no visible effect") {
		t.Errorf("got %q", r.Caveats())
	}
}

func TestTheRecoveryTimeIsMeasuredOnlyAfterAFaultOutsideOfAPlan(t *testing.T) {
	scheduled, _ := healthy(t).inject("crash n1").judged()
	planned, _ := healthy(t).inject("crash n1").inChain().judged()
	calm, _ := healthy(t).judged()

	if scheduled.FirstWrite == 0 || planned.FirstWrite != 0 || calm.FirstWrite != 0 {
		t.Errorf("got %v after a line, %v after a plan, and %v without a fault", scheduled.FirstWrite, planned.FirstWrite, calm.FirstWrite)
	}
}
