package replaycmd

import (
	"io"
	"strings"
	"testing"

	"raftlab/chaos/internal/hunt/known"
	"raftlab/chaos/internal/hunt/retest"
	"raftlab/chaos/internal/judge/anomaly"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/record"
)

func TestTheTestOfAFixNamesAVagueSymptomThatCountsForTheFinding(t *testing.T) {
	for shown, isVague := range map[anomaly.Symptom]bool{anomaly.MissedWrite: true, anomaly.LostWrite: false} {
		x := fixTest{stdout: io.Discard}
		test := &retest.Test{Symptom: "linearizable: lost-write"}
		recurs := x.tell(verdict.Result{
			Summary: record.Summary{Verdict: verdict.Fail},
			Checks:  []verdict.Check{{Name: "linearizable", Verdict: verdict.Fail}},
			Moments: []verdict.Moment{{Check: "linearizable", Kind: string(shown)}},
		}, test)

		if _, reason := x.conclusion(test, false); !recurs || strings.Contains(reason, "may be the same bug") != isVague {
			t.Errorf("%s: counts: %v: %s", shown, recurs, reason)
		}
	}
}

func TestWhatAnAcceptedBugExplainsCountsForNeitherSystem(t *testing.T) {
	test := &retest.Test{Symptom: "linearizable: lost-write"}
	accepted := known.Finding{Check: "linearizable: stale-read", Entries: []string{known.All}}
	x := fixTest{stdout: io.Discard, tested: test.Symptom, known: []known.Finding{accepted}}
	result := verdict.Result{
		Summary: record.Summary{Verdict: verdict.Fail},
		Checks:  []verdict.Check{{Name: "linearizable", Verdict: verdict.Fail}},
		Moments: []verdict.Moment{{Check: "linearizable", Kind: string(anomaly.MissedWrite)}},
	}

	if x.shows(result, test) || x.tell(result, test) {
		t.Error("a missed write counts for the lost write, although stale reads are accepted")
	}
}
