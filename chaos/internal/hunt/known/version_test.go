package known

import (
	"strings"
	"testing"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/fault/chain"
	"raftlab/chaos/internal/hunt/failure"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/record/logs"
)

func TestOnlyAFileWithoutAVersionTakesEachChainForAPartition(t *testing.T) {
	var run verdict.Result
	run.Faults = []fault.Record{{
		Fault: fault.Fault{Kind: fault.Chain, Params: map[string]string{"plan": "kill:b"}},
		Chain: &chain.Record{Rounds: []chain.Round{{Met: []bool{true}, Began: []time.Duration{0}}}},
		Parts: []fault.Record{{Fault: fault.Fault{Kind: fault.Crash}}},
	}}
	symptom := failure.Symptom{Check: verdict.Check{Name: "linearizable"}}

	for _, exact := range []bool{false, true} {
		text, _ := Text([]Finding{{Check: "linearizable", Faults: Faults{fault.Crash, fault.Partition}, Entries: []string{All}, Exact: exact}})
		read, err := parse(text)
		if err != nil {
			t.Fatal(err)
		}
		if accepts := read[0].Covers(symptom, run); accepts == exact {
			t.Errorf("this file accepts a run with only a kill: %t\n%s", accepts, text)
		}
	}
}

func TestAFileOfALaterVersionIsRefused(t *testing.T) {
	_, err := parse([]byte("version: 6\nfindings: []"))
	if err == nil || !strings.Contains(err.Error(), "version: 2") {
		t.Errorf("got the error %v", err)
	}
}

func TestOnlyVersion3TakesAllLostWritesForOneClass(t *testing.T) {
	symptom := failure.Symptom{Check: verdict.Check{Name: "linearizable"}, Kind: "lost-write-at-deposed-leader"}
	for version, want := range map[string]bool{"2": false, "3": true} {
		read, err := parse([]byte("version: " + version + "\nfindings: [{check: 'linearizable: lost-write', entries: ['*']}]"))
		if err != nil || read[0].Covers(symptom, verdict.Result{}) != want {
			t.Errorf("version %s: got %+v and %v", version, read, err)
		}
	}
}

func TestOnlyAnOlderFileCountsTheFaultsAfterAnExit(t *testing.T) {
	var run verdict.Result
	run.Verdict = verdict.Fail
	run.Checks = []verdict.Check{{Name: verdict.HealedCheck, Verdict: verdict.Fail}}
	run.Exits = []logs.Exit{{Node: "n1", Line: "the log is torn", At: 2 * time.Second}}
	run.Faults = []fault.Record{
		{Fault: fault.Fault{Kind: fault.Crash}, From: time.Second},
		{Fault: fault.Fault{Kind: fault.Pause}, From: 3 * time.Second},
	}

	const findings = "findings: [{check: 'everything healed: the log is torn', faults: [crash, pause], entries: ['*']}]"
	for version, want := range map[string]bool{"": true, "version: 2\n": true, "version: 3\n": false} {
		read, err := parse([]byte(version + findings))
		if err != nil || read[0].Covers(failure.Of(run)[0], run) != want {
			t.Errorf("with %q, want %t: got %+v and %v", version, want, read, err)
		}
	}
}
