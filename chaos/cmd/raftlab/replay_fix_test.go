package main

import (
	"io"
	"strings"
	"testing"

	"raftlab/chaos/internal/hunt/retest"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/story/diagnosis"
)

func TestTheTestOfAFixNamesAVagueSymptomThatCountsForTheFinding(t *testing.T) {
	for shown, isVague := range map[diagnosis.Symptom]bool{diagnosis.MissedWrite: true, diagnosis.LostWrite: false} {
		x := fixTest{stdout: io.Discard}
		test := &retest.Test{Symptom: "linearizable: lost-write"}
		recurs := x.tell(verdict.Result{
			Summary: verdict.Summary{Verdict: verdict.Fail},
			Checks:  []verdict.Check{{Name: "linearizable", Verdict: verdict.Fail}},
			Moments: []verdict.Moment{{Check: "linearizable", Kind: string(shown)}},
		}, test)

		if _, reason := x.conclusion(test, false); !recurs || strings.Contains(reason, "may be this bug") != isVague {
			t.Errorf("%s: counts: %v: %s", shown, recurs, reason)
		}
	}
}
