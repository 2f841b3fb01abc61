package diagnosis

import (
	"slices"
	"strings"
	"testing"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/fault/chain"
	"raftlab/chaos/internal/record"
)

// roundAt returns a round with one event each second.
func roundAt(from time.Duration, events ...chain.Word) (f fault.Record) {
	f.Fault = fault.Fault{Kind: fault.Chain}
	f.From = from
	f.To = from

	round := chain.Round{From: from, Met: []bool{true}}
	for _, what := range events {
		round.Steps = append(round.Steps, chain.Event{At: f.To, What: what, Node: "n1"})
		f.To += time.Second
	}
	f.Chain = &chain.Record{Rounds: []chain.Round{round}}
	f.Parts = record.PartsFromEvents(f)
	return f
}

func TestAStoryHasAllStepsOfTheFailedRoundAndNamesEarlierFaults(t *testing.T) {
	for _, steps := range []int{1, 14} {
		failed := roundAt(2*time.Second, slices.Repeat([]chain.Word{chain.Transfer}, steps)...)
		run := Run{Timeline: record.TimelineOf(roundAt(time.Second, chain.Power), failed)}

		story := strings.Join(Explain(run, Violation{At: failed.To}).StoryLines(), "\n")
		if strings.Count(story, "transfer") != steps || !strings.Contains(story, "power") {
			t.Errorf("a round of %d steps has the story:\n%s", steps, story)
		}
	}
}

func TestALongStoryTellsAnOldFailedFsyncOnlyIfItsNodeLosesPower(t *testing.T) {
	for node, want := range map[string]bool{"n1": true, "n2": false} {
		failed := fault.Record{Fault: fault.Fault{Kind: fault.DiskError}, Nodes: []string{node}}
		failed.Evidence.Outcome = fault.Verified
		failed.From = time.Second
		failed.To = 2 * time.Second
		cut := roundAt(time.Minute, slices.Repeat([]chain.Word{chain.Power}, faultsToldMax)...)

		story := strings.Join(Explain(Run{Timeline: record.TimelineOf(failed, cut)}, Violation{At: cut.To}).StoryLines(), "\n")
		if strings.Contains(story, "every fsync fails") != want {
			t.Errorf("after a failed fsync at %s, the story is:\n%s", node, story)
		}
	}
}
